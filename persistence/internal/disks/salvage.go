package disks

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/internal/storedir"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/internal/health"
)

// Salvage is the disks of a stopped store as a check or a repair finds them. It reads past a damaged
// list or marker, if the other files show what that held.
type Salvage struct {
	set     *Set
	Links   []Link
	Defects []string // what Repair would rewrite
	// MainIsOlder says that a data disk has run with a newer main disk. Repair takes it all the same.
	MainIsOlder bool
	Sequence    uint64 // the last transaction that any data disk has recorded

	pointers map[string]string // as they were found
	mu       sync.Mutex        // guards Defects and markers while the disks are inspected
	markers  map[string]marker // for the directories that have lost theirs
}

// Salvage is Load for a check or a repair. The caller closes the result or the set.
func (s *Set) Salvage(sequence uint64) (*Salvage, error) {
	s.salvaging = true
	links, err := s.Links()
	if err != nil {
		return nil, err
	}
	v := &Salvage{set: s, Links: links, pointers: readPointers(s.Main), markers: map[string]marker{}}
	if err = s.loadRegistry(); errors.Is(err, storedir.ErrCorrupt) || errors.Is(err, errNoRegistry) {
		v.Defects = append(v.Defects, err.Error()+"; a repair rebuilds it from the disks")
		err = v.rebuildRegistry()
	}
	if err == nil {
		err = v.addDisks(sequence)
	}
	if err != nil {
		v.Close()
		return nil, err
	}
	return v, nil
}

// addDisks lists the disks that are newer than the main one as they are now.
func (v *Salvage) addDisks(sequence uint64) error {
	s := v.set
	paths, err := s.paths()
	if err != nil {
		return err
	}
	e := evidence{registry: s.registry, owner: s.owner(), sequence: sequence, found: task.Map(paths, v.inspect)}
	for _, f := range e.found {
		if s.registry.ID == "" && e.isNewer(f) {
			s.registry.ID, s.registry.Main = f.marker.Registry, s.Main
			if err := os.MkdirAll(filepath.Join(s.Main, Folder), 0o700); err != nil {
				return err
			}
		}
		if f.marker.Registry == s.registry.ID {
			v.Sequence = max(v.Sequence, f.sequence)
		}
		if !e.isNewer(f) {
			continue
		}
		v.MainIsOlder, v.Defects = true, append(v.Defects, olderMain(f.path).What)
		others := slices.DeleteFunc(slices.Clone(s.registry.Disks), func(e entry) bool { return e.Number == f.marker.Number })
		s.registry.Disks = append(others, entry{Number: f.marker.Number, Path: f.path, Stamps: stamps{f.marker.Stamp}})
		s.registry.Last = max(s.registry.Last, f.marker.Number)
	}
	return s.addDisks(evidence{registry: s.registry, sequence: UnknownSequence, found: e.found})
}

// Weigh returns what a start would say against the contents of the disks, and the links that it would drop.
func (v *Salvage) Weigh(index Index) (losses []health.Doubt, dead []Link, err error) {
	if v.set.registry.ID == "" {
		return nil, nil, nil
	}
	verdict, err := v.set.weigh(index)
	for _, d := range v.set.all[1:] {
		if why := verdict.incomplete[d.Number]; why != nil {
			verdict.refusal = append(verdict.refusal, health.Doubt{What: fmt.Sprintf("disk %s: %v", d.Path, why)})
		}
	}
	return verdict.refusal, verdict.deadLinks, err
}

// readPointers returns where each disk's pointer leads, by its path.
func readPointers(main string) map[string]string {
	pointers := map[string]string{}
	entries, _ := os.ReadDir(filepath.Join(main, Folder)) // reading the list reports the error
	for _, entry := range entries {
		path := filepath.Join(main, Folder, entry.Name())
		if to, err := os.Readlink(path); err == nil && filepath.Base(to) == dataFolder {
			pointers[path] = to
		}
	}
	return pointers
}

// Close unlocks the disks, and leaves the pointers as they were. An error does no harm: each start sets them.
func (v *Salvage) Close() {
	v.set.Close()
	for _, d := range v.set.all[1:] {
		was := v.pointers[d.pointer()]
		if now, _ := os.Readlink(d.pointer()); now != was && remove(d.pointer()) == nil && was != "" {
			_ = os.Symlink(was, d.pointer())
		}
	}
	if len(v.pointers) == 0 {
		_ = os.Remove(filepath.Join(v.set.Main, Folder)) // it is empty only if it was made for a list that is missing
	}
}

// rebuildRegistry takes the list from the markers of the listed disks, or of those that the pointers name.
func (v *Salvage) rebuildRegistry() error {
	s := v.set
	s.registry = registry{Main: s.Main}
	paths, err := s.paths()
	if err != nil {
		return err
	}
	if len(paths) == 0 {
		for _, folder := range slices.Sorted(maps.Values(v.pointers)) {
			paths = append(paths, filepath.Dir(folder))
		}
	}
	r := &s.registry
	for _, f := range task.Map(paths, inspect) {
		m := f.marker
		if !durable.SameFile(m.Main, s.Main) || r.ID != "" && r.ID != m.Registry {
			return fmt.Errorf("the list of disks is lost, and %s is not one of this store's: mount them all, and name each with --disk", f.path)
		}
		r.ID, r.Last = m.Registry, max(r.Last, m.Number)
		r.Disks = append(r.Disks, entry{Number: m.Number, Path: f.path, Stamps: stamps{m.Stamp}})
	}
	for _, link := range v.Links {
		if !slices.ContainsFunc(r.Disks, func(e entry) bool { return e.Number == link.Disk }) {
			return fmt.Errorf("the list of disks is lost, and the disk of %s was not found: name each data disk with --disk", link.Path)
		}
	}
	return os.MkdirAll(filepath.Join(s.Main, Folder), 0o700)
}

// inspect recognizes a disk that has lost its marker by its path, and by having every file that it should.
func (v *Salvage) inspect(path string) finding {
	f, r := inspect(path), &v.set.registry
	unmarked := errors.Is(f.err, storedir.ErrCorrupt) || f.err == nil && f.marker == marker{} && f.hasSegments
	i := slices.IndexFunc(r.Disks, func(e entry) bool { return e.Path == path && len(e.Stamps) > 0 })
	if !unmarked || i < 0 || !v.hasItsFiles(r.Disks[i]) {
		return f
	}
	f.err, f.marker = nil, marker{Registry: r.ID, Main: r.Main, Number: r.Disks[i].Number, Stamp: r.Disks[i].Stamps[0]}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.markers[path] = f.marker
	v.Defects = append(v.Defects, filepath.Join(path, storedir.DiskMarker)+" is missing or corrupt; a repair rewrites it")
	return f
}

// hasItsFiles is false for a disk that should have none: nothing would prove whose it is.
func (v *Salvage) hasItsFiles(e entry) (has bool) {
	d := &Disk{Path: e.Path}
	for _, link := range v.Links {
		if link.Disk != e.Number {
			continue
		}
		if _, err := os.Stat(d.File(link.GID, link.Segment)); err != nil {
			return false
		}
		has = true
	}
	return has
}

// EachFile calls fn for each segment on the data disks that are online.
func (v *Salvage) EachFile(fn func(disk string, id SegmentID, path string) error) error {
	for _, d := range v.set.all[1:] {
		for _, id := range slices.SortedFunc(maps.Keys(d.listAtStart()), SegmentID.compare) {
			if err := fn(d.Path, id, d.File(id.GID, id.Number)); err != nil {
				return err
			}
		}
	}
	return nil
}

// DiskOf returns nil if the list lacks the link's disk.
func (v *Salvage) DiskOf(link Link) *Disk { return v.set.byNumber(link.Disk) }

// Dangling reports whether the link's file is gone, or its disk was offline when the disks were loaded.
func (l Link) Dangling() bool {
	_, err := os.Stat(l.Path)
	return errors.Is(err, fs.ErrNotExist)
}

// Absent reports whether the directory of an offline disk is missing or has nothing of a store.
func (d *Disk) Absent() bool { return inspect(d.Path) == finding{path: d.Path} }

// CheckMain refuses a data disk in the place of a store's main directory.
func CheckMain(dir string) error {
	if main, ok := storedir.MainOf(dir); ok {
		return fmt.Errorf("%s is a data disk: name the node's main directory, which was %s, or check which disk is mounted where", dir, main)
	}
	return nil
}

// EachSegment calls fn with the name and the disk of every segment that can be listed.
func (s *Set) EachSegment(fn func(path string, d *Disk)) {
	_ = eachFile(filepath.Join(s.Main, "segments"), func(path string, _ fs.DirEntry) {
		link, _ := readLink(path)
		if d := s.byNumber(link.Disk); d != nil {
			fn(path, d)
		}
	})
}

package disks

import (
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"

	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/internal/storedir"
	"github.com/sluicehq/sluice/internal/task"
)

// UnknownSequence stands for that of a checkpoint which is missing or unreadable.
const UnknownSequence = math.MaxUint64

// Load finds the data disks, and locks them. It changes none. One that is missing or broken is offline;
// an error means that the store must not open. sequence is that of the main disk's checkpoint.
func (s *Set) Load(exists bool, sequence uint64) error {
	if err := s.loadRegistry(); err != nil {
		return fmt.Errorf("the data disks are %w: read the list of disks: %w; see sluice check", ErrOffline, err)
	}
	paths, err := s.paths()
	if err != nil {
		return err
	}
	e := evidence{registry: s.registry, owner: s.owner(), sequence: sequence, found: task.Map(paths, inspect)}
	for _, f := range e.found {
		if !exists && f.marker.Registry != "" && f.marker.Registry != s.registry.ID {
			return fmt.Errorf("%s is a data disk of the store that was in %s, but %s is empty: mount that disk; if it is lost for good, empty the node's other directories too",
				f.path, f.marker.Main, s.Main)
		}
	}
	return s.addDisks(e)
}

// addDisks adds and locks the disks, unless the evidence refuses the store.
func (s *Set) addDisks(e evidence) error {
	s.loaded = e
	if len(e.found)+len(s.registry.Disks) == 0 {
		return nil
	}
	verdict := decide(e)
	if err := s.refuse(verdict); err != nil {
		return err
	}
	for _, m := range verdict.listed {
		if m.known || !s.Offline {
			s.addMatched(m)
		}
	}
	if err := s.addUnlisted(verdict.unlisted); err != nil {
		return err
	}
	for _, d := range s.all[1:] {
		if !d.registered {
			continue
		}
		d.atStart(d.attach)
		if err := d.point(d.Failure() == nil); err != nil {
			return err
		}
	}
	return s.all[0].measure()
}

// paths returns the directories to look at. A command on a stopped node needs no list, unless the store
// was moved or copied: the disks may then be the original's.
func (s *Set) paths() (paths []string, err error) {
	if len(s.Listed) > Max {
		return nil, fmt.Errorf("%w: %d data disks are listed; a node takes at most %d", ErrList, len(s.Listed), Max)
	}
	if s.Offline && len(s.Listed) == 0 {
		for _, e := range s.registry.Disks {
			paths = append(paths, e.Path)
		}
		if len(paths) > 0 && !durable.SameFile(s.Main, s.registry.Main) {
			return nil, fmt.Errorf("%w: this store was in %s, and has the data disks %q: name each of them with --disk", ErrList, s.registry.Main, paths)
		}
		return slices.Compact(slices.Sorted(slices.Values(paths))), nil
	}
	for _, path := range s.Listed {
		if path, err = filepath.Abs(path); err != nil {
			return nil, err
		}
		if folder := s.ownFolderAround(path); folder != "" {
			return nil, fmt.Errorf("%w: %s cannot be a data disk, since the node keeps its own files in %s; mount it elsewhere", ErrList, path, folder)
		}
		if path != s.Main && !slices.Contains(paths, path) {
			paths = append(paths, path)
		}
	}
	return paths, nil
}

// ownFolderAround returns the folder of the store in which path lies; "" if there is none.
func (s *Set) ownFolderAround(path string) string {
	for _, name := range []string{Folder, "segments", "badger", "aside", "backup-links"} {
		folder := filepath.Join(s.Main, name)
		if within, _ := filepath.Rel(folder, path); filepath.IsLocal(within) {
			return folder
		}
	}
	return ""
}

func (s *Set) addMatched(m matched) *Disk {
	if !m.known {
		s.registry.Last++
		m.Number = s.registry.Last
	}
	d := s.add(m.Number, m.Path)
	d.registered, d.stamps, d.draining, d.absentSince = m.known, m.Stamps, m.Draining, m.AbsentSince
	if m.err != nil {
		d.suspend(m.err)
	}
	return d
}

// addUnlisted keeps the disks that still have segments, as offline ones. The others are forgotten.
func (s *Set) addUnlisted(unlisted []entry) error {
	if len(unlisted) == 0 {
		return nil
	}
	links, err := s.Links()
	if err != nil {
		return err
	}
	for _, e := range unlisted {
		if !slices.ContainsFunc(links, func(link Link) bool { return link.Disk == e.Number }) {
			continue
		}
		if f := inspect(e.Path); f.marker.Number == e.Number && s.registry.check(f) == nil {
			return fmt.Errorf("%w: the data disk %s has records of this node, but is not listed: name it with --disk or in log.dirs; to remove it, run sluice disk drain first, or unmount it if it is broken", ErrList, e.Path)
		}
		if slices.ContainsFunc(s.all, func(d *Disk) bool { return d.Path == e.Path }) { // paths name disks
			e.Path += fmt.Sprint(replacedSuffix, e.Number)
		}
		why := errors.New("it is missing, and not listed")
		if e.wasReplaced() {
			why = errors.New("it was replaced")
		}
		s.addMatched(matched{entry: e, known: true, err: why}).listed = false
	}
	return nil
}

// matched is a listed directory with its entry in the registry, if it is known.
type matched struct {
	entry
	known bool
	err   error // why it is offline
}

var errNotMounted = errors.New("it is empty or not mounted; mount it, or if it is a new disk, run sluice disk replace")

// match decides which disk each directory is. A marker counts wherever it is found, so mount points
// may change. While a disk is not found, no empty directory at a known path is taken for a new disk.
func match(r registry, found []finding) (listed []matched, unlisted []entry) {
	listed, unlisted = make([]matched, len(found)), slices.Clone(r.Disks)
	claim := func(m *matched, is func(entry) bool) {
		if i := slices.IndexFunc(unlisted, is); i >= 0 && !m.known {
			unlisted[i].Path = m.Path
			m.entry, m.known = unlisted[i], true
			unlisted = slices.Delete(unlisted, i, i+1)
		}
	}
	for i, f := range found {
		m := &listed[i]
		m.Path, m.err = f.path, r.check(f)
		same := func(e entry) bool { return e.Number == f.marker.Number }
		if m.err == nil && slices.ContainsFunc(r.Disks, same) {
			if claim(m, same); !m.known {
				m.err = errors.New("another listed directory is the same disk, or a copy of it")
			}
			m.Stamps = stamps{f.marker.Stamp}
		}
	}
	for _, anyPath := range []bool{false, true} {
		for i := range listed {
			m := &listed[i]
			here := func(e entry) bool { return e.Path == m.Path }
			if m.known || !slices.ContainsFunc(r.Disks, here) {
				continue
			}
			if claim(m, func(e entry) bool { return anyPath || here(e) }); m.known && m.err == nil {
				m.err = errNotMounted
			}
		}
	}
	return listed, unlisted
}

// check returns why the store cannot use what was found.
func (r registry) check(f finding) error {
	m := f.marker
	e, known := r.find(m.Number)
	switch {
	case f.err != nil:
		return f.err
	case m.Registry != "" && m.Registry != r.ID:
		return fmt.Errorf("it belongs to another store, which was in %s, and may have the only copy of its records; mount the right disk, or empty this one if that store is gone for good", m.Main)
	case !known && f.hasSegments:
		return fmt.Errorf("it has segments, but no %s that this node knows; if it is a copy, finish that, or else empty it to use it as a new disk", storedir.DiskMarker)
	case known && !slices.Contains(e.Stamps, m.Stamp):
		return errors.New("it is not the disk that the node last wrote to, but an old copy; mount that disk")
	}
	return nil
}

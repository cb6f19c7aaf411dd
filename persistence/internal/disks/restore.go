package disks

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/internal/task"
)

// Claim takes the listed directories as the data disks of a store that is being restored. It writes
// to none if one belongs to a store. Unlike a start, it fails unless all of them work.
func (s *Set) Claim() error {
	paths, err := s.paths()
	if err != nil {
		return err
	}
	for _, f := range task.Map(paths, inspect) {
		if err := s.checkUnused(f); err != nil {
			return fmt.Errorf("cannot restore onto the disk %s: %w", f.path, err)
		}
	}
	if err = s.Load(false, UnknownSequence); err == nil {
		err = s.Activate(nil) // there is no link yet
	}
	for _, d := range s.all {
		err = errors.Join(err, d.Failure())
	}
	return err
}

func (s *Set) checkUnused(f finding) error {
	const remedy = "and a restore never overwrites data: name a new or empty directory"
	switch within, _ := filepath.Rel(s.Main, f.path); {
	case f.err != nil:
		return f.err
	case filepath.IsLocal(within):
		return fmt.Errorf("it is inside %s; name a directory on another disk", s.Main)
	case f.marker.Registry != "":
		return fmt.Errorf("it belongs to the store that was started in %s, %s", f.marker.Main, remedy)
	case f.hasSegments:
		return errors.New("it holds segments, " + remedy)
	}
	return nil
}

// Unclaim deletes what an unfinished restore has written to its data disks, listed now or not.
// The caller then deletes Folder, which proves that they were this restore's.
func (s *Set) Unclaim() error {
	s.Close()
	r, err := readRegistry(s.Main)
	if err != nil || r.ID == "" {
		return err
	}
	for _, path := range append(Of(s.Main), s.Listed...) {
		if inspect(path).marker.Registry != r.ID {
			continue
		}
		d := &Disk{Path: path}
		if err := os.RemoveAll(d.folder()); err != nil { // the marker stays until this has worked
			return err
		}
		if err := errors.Join(d.erase(), durable.SyncDir(path)); err != nil {
			return err
		}
	}
	return nil
}

// Spread gives a home to logs of known sizes, by gid, so that the disks fill in proportion to their
// room. The main disk is going to get mainBytes besides.
func (s *Set) Spread(sizes map[uint32]int64, mainBytes int64) error {
	rooms, err := s.rooms(mainBytes)
	if err != nil {
		return err
	}
	planned := make([]int64, len(rooms))
	largestFirst := func(a, b uint32) int { return cmp.Or(cmp.Compare(sizes[b], sizes[a]), cmp.Compare(a, b)) }
	for _, gid := range slices.SortedFunc(maps.Keys(sizes), largestFirst) {
		bytes := sizes[gid] + idleWeight
		filled := func(d *Disk) float64 { return float64(planned[d.Index]+bytes) / float64(max(rooms[d.Index], 1)) }
		home := slices.MinFunc(s.all, func(a, b *Disk) int { return cmp.Compare(filled(a), filled(b)) })
		planned[home.Index] += bytes
		s.Place(gid).SetHome(home)
	}
	return nil
}

// FindRoom sends the log on to the disk with the most room, unless its home can take so many bytes.
// mainBytes is as for Spread.
func (p *Placement) FindRoom(bytes, mainBytes int64) error {
	home := p.Home()
	rooms, err := p.set.rooms(mainBytes)
	if err == nil && rooms[home.Index] < bytes {
		p.SetHome(p.set.all[slices.Index(rooms, slices.Max(rooms))])
	}
	return err
}

// SetHome sends the log's next segments to d. Unlike Assign, it moves none.
func (p *Placement) SetHome(d *Disk) {
	p.set.mu.Lock()
	defer p.set.mu.Unlock()
	p.setHome(d, false)
}

// rooms measures each disk, and leaves mainBytes of the main one aside.
func (s *Set) rooms(mainBytes int64) (rooms []int64, err error) {
	for _, d := range s.all {
		if err := d.measure(); err != nil {
			return nil, err
		}
		rooms = append(rooms, d.room())
	}
	rooms[0] -= mainBytes
	return rooms, nil
}

// backupPrefix begins the name of a backup's hard link on a data disk. It lies among the segments,
// because a full disk may have no room for a folder.
const backupPrefix = "backup-"

// LinkForBackup makes a hard link to the segment called path, on the disk that has its file. On the
// main disk that link is onMain. No move may be committed meanwhile.
func (s *Set) LinkForBackup(path, onMain string) (d *Disk, name string, err error) {
	link, ok := readLink(path)
	if !ok {
		return s.all[0], onMain, os.Link(path, onMain)
	}
	if d = s.byNumber(link.Disk); d == nil {
		return nil, "", fmt.Errorf("%s is on a disk that was removed", path)
	}
	from, to := d.File(link.GID, link.Segment), filepath.Join(d.folder(), backupPrefix+filepath.Base(onMain))
	if d.ReadOnly() { // nothing deletes or changes its files
		return d, from, nil
	}
	return d, to, d.Do(func() error { return os.Link(from, to) })
}

// UnlinkForBackup undoes LinkForBackup.
func (d *Disk) UnlinkForBackup(name string) error {
	if !d.Main() && !strings.HasPrefix(filepath.Base(name), backupPrefix) {
		return nil
	}
	return d.Do(func() error { return os.Remove(name) })
}

// RemoveBackupLinks deletes those on the data disks. An offline disk keeps them until a start finds it.
func (s *Set) RemoveBackupLinks() {
	for _, d := range s.all[1:] {
		_ = d.change(func() error { // an error takes the disk offline
			return eachFile(d.folder(), func(path string, entry fs.DirEntry) {
				if strings.HasPrefix(entry.Name(), backupPrefix) {
					d.discard(path)
				}
			})
		})
	}
}

// Room returns the bytes that segments may still take, without waiting for the disk.
func (d *Disk) Room() int64 { return d.room() }

// Of returns the data disks that the store in main had at its last start; none if that is unknown.
func Of(main string) (paths []string) {
	r, _ := readRegistry(main) // opening the store reports the error
	for _, e := range r.Disks {
		paths = append(paths, e.Path)
	}
	return paths
}

package persistence

import (
	"cmp"
	"fmt"

	"github.com/sluicehq/sluice/persistence/internal/disks"
)

// DiskInfo is the state of one of a store's directories.
type DiskInfo = disks.Status

var (
	ErrOffline     = disks.ErrOffline  // a data disk has failed or is missing; see Log.Offline
	ErrUnknownDisk = disks.ErrUnknown  // the path is none of the store's directories
	ErrDiskList    = disks.ErrList     // Options.Disks does not fit the store
	ErrCordoned    = disks.ErrCordoned // the directory takes no more logs
)

// OpProbe is the step that tests each of several disks twice a second. Like those of a segment on a
// data disk, its path is below that disk's directory.
const OpProbe = disks.OpProbe

// CheckMainDirectory returns an error that says which directory to name, if dir is a data disk.
func CheckMainDirectory(dir string) error { return disks.CheckMain(dir) }

// DisksOf returns the data disks that the store in dir had at its last start.
func DisksOf(dir string) []string { return disks.Of(dir) }

// Disks returns the state of each directory, the main one first. It waits for no data disk.
func (s *Store) Disks() []DiskInfo {
	all := s.dir.Disks.Status()
	main, _ := s.space.Disk() // Writable reports the error
	all[0].Full = main.Full
	return all
}

// CordonDisks keeps new logs and moves off exactly these directories, while another has room.
// The logs that are there stay. It is not stored.
func (s *Store) CordonDisks(dirs []string) { s.dir.Disks.Cordon(dirs) }

// DrainDisk has all segments moved off a data disk, or ends that. It lasts through a restart.
// The disk is empty when its DiskInfo.Logs is 0.
func (s *Store) DrainDisk(dir string, drain bool) error {
	d, err := s.dir.Disks.Find(dir)
	if err != nil {
		return err
	}
	return s.dir.Disks.Drain(d, drain)
}

// RemoveDisk forgets a data disk, working or offline, on which no log has a segment. It can then be
// unmounted. A start that still lists its path takes it for a new disk.
func (s *Store) RemoveDisk(dir string) error {
	d, err := s.dir.Disks.Find(dir)
	if err != nil {
		return err
	}
	return s.dir.Disks.Forget(d)
}

// ReplaceDisk has the next start take an empty directory in the place of an offline disk for a new disk.
// Logs that need the old one stay offline until they are renewed, or a start finds that disk.
func (s *Store) ReplaceDisk(dir string) error {
	d, err := s.dir.Disks.Find(dir)
	if err != nil {
		return err
	}
	return s.dir.Disks.Replace(d)
}

// MoveLog has all segments of l moved to dir in the background, also after a restart. The log stays
// there unless that disk becomes full or slow, or is drained.
func (s *Store) MoveLog(l *Log, dir string) error {
	d, err := s.dir.Disks.Find(dir)
	switch {
	case err != nil, l.index.Placement == nil && d.Main():
		return err
	case l.index.Placement == nil:
		return fmt.Errorf("log %s must stay in %s", l.Name(), s.dir.Path)
	}
	var elsewhere int64
	for other, bytes := range l.Location().Bytes {
		if other != d.Path {
			elsewhere += bytes
		}
	}
	if err := l.index.Placement.Assign(d, elsewhere); err != nil {
		return err
	}
	return s.mover.Save(l.index)
}

// SetMoveRate limits the bytes that are copied between disks in a second; 0 is no limit.
func (s *Store) SetMoveRate(bytes int64) { s.mover.SetRate(bytes) }

// Offline returns an ErrOffline if a segment of the log is on a disk that has failed or is missing.
// Until ReopenLog or a restart with that disk, its appends, trims and reads of segments fail with that
// error. RenewLog and DeleteLog work.
func (l *Log) Offline() error {
	if l.index.Placement == nil {
		return nil
	}
	// ReopenLog sets heldOffline before the failure ends, and clears it after a new one is set.
	failure := l.index.Placement.Failure()
	if held := l.heldOffline.Load(); failure == nil && held != nil {
		return *held
	}
	return cmp.Or(failure, l.index.Placement.Failure())
}

// OnSlowDisk reports whether a segment of the log is on a slow data disk.
func (l *Log) OnSlowDisk() bool { return l.index.Placement.OnSlowDisk() }

// DataDisks returns the directories of the data disks that have a segment of the log.
func (l *Log) DataDisks() (dirs []string) {
	for _, d := range l.index.Placement.DataDisks() {
		dirs = append(dirs, d.Path)
	}
	return dirs
}

// Location says where a log is.
type Location struct {
	Dir    string           // gets its new segments
	Moving bool             // MoveLog has named Dir, and segments are still elsewhere
	Bytes  map[string]int64 // of its segments, for each directory that has one
}

// Location waits for no disk.
func (l *Log) Location() Location {
	at, p := Location{Dir: l.index.Dir.Path, Bytes: map[string]int64{}}, l.index.Placement
	if p != nil {
		at.Dir, at.Moving = p.Home().Path, p.Moving()
	}
	for d, bytes := range l.index.BytesByDisk() {
		at.Bytes[d.Path] += bytes
	}
	return at
}

// homeIndex is the index of the disk that l writes to.
func (l *Log) homeIndex() int {
	if l.index.Placement == nil {
		return 0
	}
	return l.index.Placement.Home().Index
}

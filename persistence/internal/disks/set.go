// Package disks spreads a store's segments over several directories, and keeps the failure of one
// from the others.
//
// The main disk has Badger, and the name of every segment. A segment on a data disk is a symbolic
// link there. So whatever only reads a store needs to know nothing of disks, and the logs that need
// a disk are known while it is absent. The invariants:
//
//   - A file is durable before its link is made, and the link before the file's first byte. The file is
//     removed only after its link is durably gone.
//   - Links lead through disks/NUMBER, which exists only if the store has recognized that disk.
//   - A disk is used, and a file deleted at a start, only as decide says.
//   - A log is offline from when one of its disks is. A disk whose write has failed stays so until a restart.
//   - New segments can always go to the main disk, so a store is full only when that is.
package disks

import (
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/sluicehq/sluice/internal/text/plural"
)

// Max is the most data disks that a store takes.
const Max = 128

var (
	// ErrOffline is wrapped by the error of a failed or missing disk, and of each log that needs it.
	ErrOffline = errors.New("offline")
	// ErrFull says that a data disk had no space for a write, which may be repeated in a new segment.
	ErrFull = errors.New("the disk is full")
	// ErrUnknown answers a path that is none of the store's directories.
	ErrUnknown = errors.New("not a data directory of this node")
	// ErrList refuses a start that the operator must repeat with other directories.
	ErrList = errors.New("wrong list of disks")
	// ErrCordoned refuses a move to a disk that is cordoned or draining.
	ErrCordoned = errors.New("the directory is cordoned")
)

// Env is what a Set knows of the store.
type Env struct {
	Main   string   // the store's directory
	Listed []string // the data disks that the operator has named
	// Offline is for a command on a stopped node. It adds, forgets and probes no disk.
	Offline bool
	Log     *slog.Logger

	Stat    func(dir string) (size, free int64, err error)
	Reserve func(size int64) int64      // what stays free on a volume of that size
	Before  func(op, path string) error // asks the injected faults
	// Owner names the main directory and its copies, also before it has a list of disks; "": unknown. It may be nil.
	Owner func() string
}

// Set is the disks of one store.
type Set struct {
	Env
	all         []*Disk // the main disk first; fixed after Load
	stopMonitor func()
	salvaging   bool // for a check or repair, whose report names the offline disks

	loaded   evidence // what Load has found
	verified decision // from Verify until Activate
	sequence atomic.Uint64

	saving   sync.Mutex // taken before mu
	registry registry

	mu         sync.Mutex // also guards parts of each Disk and Placement; never held during I/O
	placements map[uint32]*Placement
}

// New returns a set of the main disk alone. Load adds the others.
func New(env Env) *Set {
	s := &Set{Env: env, stopMonitor: func() {}, placements: map[uint32]*Placement{}}
	s.add(0, env.Main)
	return s
}

func (s *Set) owner() string {
	if s.Owner == nil {
		return ""
	}
	return s.Owner()
}

func (s *Set) add(number uint32, path string) *Disk {
	d := &Disk{Number: number, Path: path, Index: len(s.all), set: s, listed: true, nextStamp: rand.Text(), reads: map[*int]struct{}{}}
	d.period.Store(newOnlinePeriod())
	s.all = append(s.all, d)
	return d
}

// Checkpointed is told each transaction that the main disk's checkpoint durably names. The probes record it
// on the data disks, by which a start knows an older copy of the main disk.
func (s *Set) Checkpointed(sequence uint64) { s.sequence.Store(sequence) }

// All returns the disks by their Index, offline ones included. The slice is read-only.
func (s *Set) All() []*Disk { return s.all }

// Several reports whether there is a data disk.
func (s *Set) Several() bool { return len(s.all) > 1 }

func (s *Set) byNumber(number uint32) *Disk {
	if i := slices.IndexFunc(s.all, func(d *Disk) bool { return d.Number == number }); i >= 0 {
		return s.all[i]
	}
	return nil
}

// Find returns the disk with this path.
func (s *Set) Find(path string) (*Disk, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.all {
		if d.Path == filepath.Clean(path) && d.present() {
			return d, nil
		}
	}
	return nil, fmt.Errorf("%q is %w", path, ErrUnknown)
}

// Cordon keeps logs from going to exactly these disks. Those that are there stay.
func (s *Set) Cordon(paths []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.all {
		d.cordoned = slices.ContainsFunc(paths, func(path string) bool { return filepath.Clean(path) == d.Path })
	}
}

// Drain has all segments moved off d, or ends that. It lasts through a restart.
func (s *Set) Drain(d *Disk, on bool) error {
	if d.Main() {
		return fmt.Errorf("%s has the node's index and state, and cannot be emptied; drain the node instead, or even out its disks with sluice cluster balance", d.Path)
	}
	if err := d.Failure(); err != nil && on {
		return err
	}
	s.mu.Lock()
	d.draining, d.noDestination = on, false
	s.mu.Unlock()
	return s.save()
}

// Forget removes a data disk that has no segment. A start that lists its path takes it for a new disk.
func (s *Set) Forget(d *Disk) error {
	if err := s.unlist(d); err != nil {
		return err
	}
	if err := s.save(); err != nil {
		return err
	}
	if !d.ReadOnly() {
		_ = d.Do(d.erase) // a start also takes a disk with these files for a new one
	}
	d.goOffline(errors.New("it was removed"), true)
	return d.point(false)
}

// Replace gives up the path of an offline disk, so that the next start takes an empty directory there
// for a new disk. The old one stays in the list while logs need it, and counts wherever it is mounted.
func (s *Set) Replace(d *Disk) error {
	s.mu.Lock()
	offline := d.Failure() != nil
	d.replaced = offline
	s.mu.Unlock()
	if !offline {
		return fmt.Errorf("%s is not offline", d.Path)
	}
	return s.save()
}

var errReplaced = errors.New("it was replaced; restart the node to use the new disk")

func (s *Set) unlist(d *Disk) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case d.Main():
		return fmt.Errorf("%s has the node's index and state, and cannot be removed", d.Path)
	case d.segments > 0:
		return fmt.Errorf("%s still has %s", d.Path, plural.Count(d.segments, "segment"))
	}
	d.listed, d.registered = false, false
	return nil
}

// Close stops the monitor and unlocks the disks.
func (s *Set) Close() {
	s.stopMonitor()
	for _, d := range s.all {
		if d.Failure() == nil {
			d.unlock()
		}
	}
}

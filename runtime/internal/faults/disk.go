package faults

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/chaos"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/segment"
)

// SlowDisk is a persistence.Faults that delays the writes and fsyncs of a store while a
// slow-disk fault is active, and holds them during a stall-disk. The zero value delays nothing.
type SlowDisk struct{ active, stalled atomic.Pointer[slowdown] }

type slowdown struct {
	delay  time.Duration
	dir    string // of one data disk; "": all disks
	healed chan struct{}
}

// affects works on nil.
func (s *slowdown) affects(path string) bool {
	return s != nil && (s.dir == "" || strings.HasPrefix(path+"/", filepath.Clean(s.dir)+"/"))
}

// OnKnownDisk refuses a fault for a directory that is no data disk of store.
func OnKnownDisk(store *persistence.Store, inject Injector) Injector {
	return func(f chaos.Fault) (func(), error) {
		named := func(d persistence.DiskInfo) bool { return !d.Main && d.Dir == filepath.Clean(f.Disk) }
		if f.Disk != "" && !slices.ContainsFunc(store.Disks(), named) {
			return nil, fmt.Errorf("%w: %q is not a data disk of this node; sluice disk list names them", ErrInvalid, f.Disk)
		}
		return inject(f)
	}
}

// Inject is the Injector of slow-disk.
func (d *SlowDisk) Inject(f chaos.Fault) (heal func(), err error) {
	return slowDown(&d.active, f), nil
}

// Stall is the Injector of stall-disk.
func (d *SlowDisk) Stall(f chaos.Fault) (heal func(), err error) { return slowDown(&d.stalled, f), nil }

func slowDown(active *atomic.Pointer[slowdown], f chaos.Fault) (heal func()) {
	s := &slowdown{time.Duration(f.Delay), f.Disk, make(chan struct{})}
	active.Store(s)
	return func() {
		active.Store(nil)
		close(s.healed)
	}
}

// holdsWrites reports whether a write could outlast the request of another node.
func (d *SlowDisk) holdsWrites() bool {
	s := d.active.Load()
	return d.stalled.Load() != nil || s != nil && s.delay > callTimeout/8
}

// Before implements persistence.Faults. It never fails: that would stop the store.
func (d *SlowDisk) Before(op, path string) error {
	d.delay(op, path)
	if s := d.stalled.Load(); s.affects(path) { // last, so that no delayed write gets past a stall
		<-s.healed
	}
	return nil
}

func (d *SlowDisk) delay(op, path string) {
	s := d.active.Load()
	if !s.affects(path) {
		return
	}
	switch op {
	case persistence.OpCommit, persistence.OpWitness, persistence.OpProbe, segment.OpWrite, segment.OpSync, segment.OpDir:
		task.WaitAtMost(s.healed, s.delay)
	}
}

// FillDisk returns the Injector of fill-disk for a store.
func FillDisk(store *persistence.Store) Injector {
	return func(chaos.Fault) (func(), error) {
		store.SimulateFullDisk(true)
		return func() { store.SimulateFullDisk(false) }, nil
	}
}

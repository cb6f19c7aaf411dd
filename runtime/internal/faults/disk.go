package faults

import (
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/segment"
	"github.com/sluicehq/sluice/runtime/chaos"
)

// SlowDisk is a persistence.Faults that delays the writes and fsyncs of a store while a
// slow-disk fault is active. The zero value delays nothing.
type SlowDisk struct{ active atomic.Pointer[slowdown] }

type slowdown struct {
	delay  time.Duration
	healed chan struct{}
}

// Inject is the Injector of slow-disk.
func (d *SlowDisk) Inject(f chaos.Fault) (heal func(), err error) {
	s := &slowdown{time.Duration(f.Delay), make(chan struct{})}
	d.active.Store(s)
	return func() {
		d.active.Store(nil)
		close(s.healed)
	}, nil
}

// Before implements persistence.Faults. It never fails: that would stop the store.
func (d *SlowDisk) Before(op, _ string) error {
	s := d.active.Load()
	if s == nil {
		return nil
	}
	switch op {
	case persistence.OpCommit, persistence.OpWitness, segment.OpWrite, segment.OpSync, segment.OpDir:
		select {
		case <-time.After(s.delay):
		case <-s.healed:
		}
	}
	return nil
}

// FillDisk returns the Injector of fill-disk for a store.
func FillDisk(store *persistence.Store) Injector {
	return func(chaos.Fault) (func(), error) {
		store.SimulateFullDisk(true)
		return func() { store.SimulateFullDisk(false) }, nil
	}
}

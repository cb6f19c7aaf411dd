package faults

import (
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/segment"
	"github.com/sluicehq/sluice/runtime/chaos"
)

// SlowDisk is a persistence.Faults that delays the writes and fsyncs of a store while a
// slow-disk fault is active, and holds them during a stall-disk. The zero value delays nothing.
type SlowDisk struct{ active, stalled atomic.Pointer[slowdown] }

type slowdown struct {
	delay  time.Duration
	healed chan struct{}
}

// Inject is the Injector of slow-disk.
func (d *SlowDisk) Inject(f chaos.Fault) (heal func(), err error) {
	return slowDown(&d.active, time.Duration(f.Delay)), nil
}

// Stall is the Injector of stall-disk.
func (d *SlowDisk) Stall(chaos.Fault) (heal func(), err error) { return slowDown(&d.stalled, 0), nil }

func slowDown(active *atomic.Pointer[slowdown], delay time.Duration) (heal func()) {
	s := &slowdown{delay, make(chan struct{})}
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
func (d *SlowDisk) Before(op, _ string) error {
	d.delay(op)
	if s := d.stalled.Load(); s != nil { // last, so that no delayed write gets past a stall
		<-s.healed
	}
	return nil
}

func (d *SlowDisk) delay(op string) {
	s := d.active.Load()
	if s == nil {
		return
	}
	switch op {
	case persistence.OpCommit, persistence.OpWitness, segment.OpWrite, segment.OpSync, segment.OpDir:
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

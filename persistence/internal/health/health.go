// Package health says whether a store is open, has failed or is damaged, and how slow its disk is.
package health

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/task"
)

// ErrStopped is why a store refuses writes after a disk error.
var ErrStopped = errors.New("the store stopped")

// State says whether the store can be used. Every component may read it or fail it,
// whatever locks it holds.
type State struct {
	fatal func(error) // Options.Fatal

	Live atomic.Bool // between Open and Close
	// Closed is set under writeQueue.mu, so that no write is queued after it.
	Closed atomic.Bool
	// SawDamage: something was damaged since the store was opened. Its stop is not
	// clean, so that the next start looks at everything.
	SawDamage atomic.Bool
	table     atomic.Pointer[ErrDamaged]
	failed    atomic.Pointer[error]
	Latency   latency
}

// New returns the health of a store that is not open yet.
func New(fatal func(error)) *State { return &State{fatal: fatal} }

// Fail stops the store for good. What the disk has refused once
// is not tried again.
func (h *State) Fail(err error) {
	stopped := fmt.Errorf("%w: %w", ErrStopped, err)
	if h.failed.CompareAndSwap(nil, &stopped) {
		task.Go(StopNode, func() { h.fatal(err) })
	}
}

// StopNode owns the store's goroutines, and ends the process. Writes in flight could be neither
// completed nor refused, and the next start recovers as after a kill.
func StopNode(err error) {
	panic(fmt.Sprintf("sluice: internal error in the store: %v; the node stops, and acknowledged data is on disk: start it again", err))
}

// Failure returns the error that stopped the store, or nil.
func (h *State) Failure() error {
	if err := h.failed.Load(); err != nil {
		return *err
	}
	return nil
}

// Stopped says that the store has failed for good.
func (h *State) Stopped() bool { return h.Failure() != nil }

// Refusal returns why the store takes no more writes, or nil.
func (h *State) Refusal() error {
	if h.Closed.Load() {
		return ErrClosed
	}
	return h.Failure()
}

// NoteTableDamage records damage to Badger's tables, and reports whether it is the first.
func (h *State) NoteTableDamage(damage *ErrDamaged) bool {
	h.SawDamage.Store(true)
	return h.table.CompareAndSwap(nil, damage)
}

func (h *State) TableDamage() error {
	if damage := h.table.Load(); damage != nil {
		return damage
	}
	return nil
}

var (
	// ErrClosed answers writes to a store that was closed.
	ErrClosed = errors.New("the store is closed")
	// ErrDeleted answers writes to a log that was deleted.
	ErrDeleted = errors.New("the log was deleted")
)

// latency times the store's writes and fsyncs, including those that have not returned.
type latency struct {
	mu      sync.Mutex
	running []time.Time // start times, oldest first; at most one for each goroutine that writes
	worst   time.Duration
}

// Begin and End bracket one operation: defer l.End(l.Begin()).
func (l *latency) Begin() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	l.running = append(l.running, now)
	return now
}

func (l *latency) End(began time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := slices.Index(l.running, began)
	l.running = slices.Delete(l.running, i, i+1)
	l.worst = max(l.worst, time.Since(began))
}

func (l *latency) Sample() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	worst := l.worst
	if l.worst = 0; len(l.running) > 0 {
		worst = max(worst, time.Since(l.running[0]))
	}
	return worst
}

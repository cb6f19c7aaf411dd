package persistence

import (
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/sluicehq/sluice/internal/task"
)

// ErrStopped is why a store refuses writes after a disk error.
var ErrStopped = errors.New("the store stopped")

// health says whether the store can be used. Every component may read it or fail it,
// whatever locks it holds.
type health struct {
	fatal func(error) // Options.Fatal

	live atomic.Bool // between Open and Close
	// closed is set under writeQueue.mu, so that no write is queued after it.
	closed atomic.Bool
	// doubted: something was damaged since the store was opened. Its stop is not
	// clean, so that the next start looks at everything.
	doubted atomic.Bool
	table   atomic.Pointer[ErrDamaged] // see purger.verify
	failed  atomic.Pointer[error]
	latency latency
}

// fail stops the store for good. What the disk has refused once
// is not tried again.
func (h *health) fail(err error) {
	stopped := fmt.Errorf("%w: %w", ErrStopped, err)
	if h.failed.CompareAndSwap(nil, &stopped) {
		task.Go(stopNode, func() { h.fatal(err) })
	}
}

// stopNode owns the store's goroutines, and ends the process. Writes in flight could be neither
// completed nor refused, and the next start recovers as after a kill.
func stopNode(err error) {
	panic(fmt.Sprintf("sluice: internal error in the store: %v; the node stops, and acknowledged data is on disk: start it again", err))
}

// failure returns the error that stopped the store, or nil.
func (h *health) failure() error {
	if err := h.failed.Load(); err != nil {
		return *err
	}
	return nil
}

// stopped says that the store has failed for good.
func (h *health) stopped() bool { return h.failure() != nil }

// refusal returns why the store takes no more writes, or nil.
func (h *health) refusal() error {
	if h.closed.Load() {
		return ErrClosed
	}
	return h.failure()
}

func (h *health) tableDamage() error {
	if damage := h.table.Load(); damage != nil {
		return damage
	}
	return nil
}

package file

import (
	"sync/atomic"

	"github.com/sluicehq/sluice/internal/task"
)

// Concurrent is a Backend whose calls mostly wait for a network. The sink stages, syncs,
// closes and recovers its files side by side, so they may be published in any order.
type Concurrent interface {
	// Concurrency is for how many files at once a call is worth making.
	Concurrency() int
}

// concurrency is that of the backend, or else fallback.
func (s *files) concurrency(fallback int) int {
	if b, ok := s.backend.(Concurrent); ok {
		return b.Concurrency()
	}
	return fallback
}

// each calls do for 0 to n-1, up to limit at once, and starts no more after an error.
// It returns the first error. A panic continues in the caller.
func each(n, limit int, do func(i int) error) error {
	var next atomic.Int64
	var failure atomic.Pointer[error]
	work := func() {
		for i := int(next.Add(1)) - 1; i < n && failure.Load() == nil; i = int(next.Add(1)) - 1 {
			if err := do(i); err != nil {
				failure.CompareAndSwap(nil, &err)
			}
		}
	}
	if limit = min(limit, n); limit <= 1 {
		work()
	} else {
		inParallel(limit, work)
	}
	if err := failure.Load(); err != nil {
		return *err
	}
	return nil
}

func inParallel(count int, work func()) {
	var workers task.Group
	for range count {
		workers.Start(work)
	}
	workers.Wait()
}

package sql

import (
	"context"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/wait"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
)

// statusEvery is the least time between two writes of the status file while the source runs.
const statusEvery = time.Second

// statusCopier writes the newest settled checkpoint, without holding up those that follow.
type statusCopier struct {
	write func(api.Checkpoint) error
	wake  chan struct{}

	mu      sync.Mutex
	pending *api.Checkpoint
	stopped bool
}

func (c *statusCopier) set(at api.Checkpoint) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopped { // checkpoints also settle after Run has returned
		_ = c.write(at) // it reports its own error
		return
	}
	c.pending = &at
	c.signal()
}

func (c *statusCopier) signal() { task.Notify(c.wake) }

// start copies until ctx ends or stop is called; stop writes what is left.
func (c *statusCopier) start(ctx context.Context) (stop func()) {
	stopCopying := wait.Background(ctx, func(ctx context.Context) {
		for ok := true; ok; ok = backoff.Sleep(ctx, statusEvery) {
			select {
			case <-c.wake:
				c.flush()
			case <-ctx.Done():
			}
		}
	})
	return func() {
		stopCopying()
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.stopped = true; c.pending != nil {
			_ = c.write(*c.pending)
		}
	}
}

func (c *statusCopier) flush() {
	c.mu.Lock()
	at := c.pending
	c.mu.Unlock()
	if at == nil {
		return
	}
	if c.write(*at) != nil {
		c.signal()
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pending == at {
		c.pending = nil
	}
}

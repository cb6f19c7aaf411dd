package file

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/sluicehq/sluice/internal/task"
)

const (
	conversionsAtOnce = 4 // small files mostly wait for the store
	repacksAtOnce     = 8
	// largeRowFile is the size from which one file is converted at a time, since each
	// may hold a whole row group in memory.
	largeRowFile = 1 << 20
	// The sink begins no new file while this many row files, or bytes of them, wait.
	backlogFiles = 1000
	backlogBytes = 1 << 30
)

// converter runs the conversions of closed row files, or the repacks of others, beside the
// sink's commits, which must not wait for them.
type converter struct {
	set    *files
	ctx    context.Context
	cancel context.CancelFunc
	atOnce int
	large  sync.Mutex

	mu       sync.Mutex
	queue    []*file
	queued   int64 // bytes in queue
	workers  int
	failures map[*file]error // until the file is converted
	changed  task.Broadcast  // when the queue shrinks or a worker ends
}

func newConverter(s *files, atOnce int) *converter {
	c := &converter{set: s, atOnce: atOnce, failures: map[*file]error{}}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c
}

// add takes over f. A row file is reported to files.closed unless c is stopped.
func (c *converter) add(f *file) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.queue, c.queued = append(c.queue, f), c.queued+f.size
	if c.workers < c.atOnce {
		c.workers++
		go func() { defer c.set.env.Recover(); c.work() }()
	}
}

func (c *converter) work() {
	for f := c.next(); f != nil; f = c.next() {
		c.convert(f)
	}
}

// next returns nil when the worker is to end.
func (c *converter) next() (f *file) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.changed.Wake()
	if len(c.queue) == 0 {
		c.workers--
		return nil
	}
	f, c.queue[0], c.queue = c.queue[0], nil, c.queue[1:]
	c.queued -= f.size
	return f
}

func (c *converter) convert(f *file) {
	defer c.set.env.Recover()
	defer c.takeTurn(f.size)()
	if !f.rec.Rows {
		c.set.repack(c.ctx, f)
		return
	}
	err := c.ctx.Err()
	if err == nil {
		err = c.set.convert(c.ctx, f)
	}
	if err != nil && c.ctx.Err() != nil {
		return
	}
	c.mu.Lock()
	inProgress := errors.Is(err, ErrInProgress)
	if delete(c.failures, f); err != nil && !inProgress {
		err = fmt.Errorf("convert %s: %w", f.rec.location(), err)
		c.failures[f] = err
	}
	c.mu.Unlock()
	c.set.closed(f, true, err)
	if inProgress {
		c.set.poke() // the upload may have ended before f was ready again
	}
}

// takeTurn waits until a file of that size may be converted.
func (c *converter) takeTurn(size int64) (done func()) {
	if size < largeRowFile {
		return func() {}
	}
	c.large.Lock()
	return c.large.Unlock
}

// holdsLessThan reports whether fewer files wait, and less than backlogBytes.
func (c *converter) holdsLessThan(files int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.queue) < files && c.queued < backlogBytes
}

// problem is why some file could not be converted, or nil.
func (c *converter) problem() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, err := range c.failures {
		return err
	}
	return nil
}

func (c *converter) awaitRoom(ctx context.Context) error {
	return c.changed.UntilLocked(ctx, &c.mu, func() bool { return len(c.queue) < backlogFiles && c.queued < backlogBytes })
}

func (c *converter) awaitIdle(ctx context.Context) error {
	return c.changed.UntilLocked(ctx, &c.mu, func() bool { return c.workers == 0 })
}

// stop interrupts the conversions and waits for their end. The next run repeats them.
// The caller must not hold files.closing.
func (c *converter) stop() {
	c.cancel()
	_ = c.awaitIdle(context.Background()) // it cannot fail without a deadline
}

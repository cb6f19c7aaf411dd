package sink

import (
	"context"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/task"
)

const (
	// flushTakeMax is how long a sink that is halted goes on taking batches. A backlog stays in its channel.
	flushTakeMax = 100 * time.Millisecond
	// flushMax is how long a halt waits for those deliveries, from the start of the one under way.
	flushMax = 2 * time.Second
)

// flusher lets any goroutine end a run's wait for a full batch.
type flusher struct {
	mu       sync.Mutex
	suspends int                // while positive, no batch waits
	once     bool               // the next batch does not wait either: the run may have missed a suspension
	halting  bool               // the run is to send what there is, and then take no more
	wake     context.CancelFunc // ends the run's wait for its channels

	active    bool           // there is a run, which neither is paused, nor backs off, nor has flushed
	busySince time.Time      // the start of its turn; zero while it waits for its channels
	rested    task.Broadcast // when active ends
}

// beginTurn reports whether a partial batch may wait in this turn, and whether the sink is being halted.
func (f *flusher) beginTurn() (linger, halting bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	linger = f.suspends == 0 && !f.once && !f.halting
	f.once, f.active, f.busySince = false, true, time.Now()
	return linger, f.halting
}

// beginWait has wake called when something changes that the turn has not seen.
func (f *flusher) beginWait(wake context.CancelFunc) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.wake, f.busySince = wake, time.Time{}
	if f.once {
		wake()
	}
}

// rest says that a halt has nothing to wait for.
func (f *flusher) rest() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.active = false
	f.rested.Wake()
}

// change applies a change, and wakes the run.
func (f *flusher) change(apply func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	apply()
	f.once = true
	if f.wake != nil {
		f.wake()
	}
}

// SuspendLinger has the sinks send partial batches at once, until resume is called.
func (r Ref) SuspendLinger() (resume func()) {
	f := &r.spec.flusher
	f.change(func() { f.suspends++ })
	return func() { f.change(func() { f.suspends-- }) }
}

// flush returns when the run has sent what waits. It leaves half of ctx's time for the commit.
func (f *flusher) flush(ctx context.Context) {
	limit := flushMax
	f.change(func() {
		f.halting = true
		if !f.busySince.IsZero() {
			limit -= time.Since(f.busySince)
		}
	})
	if end, bounded := ctx.Deadline(); bounded {
		limit = min(limit, time.Until(end)/2)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	_ = f.rested.UntilLocked(ctx, &f.mu, func() bool { return !f.active }) // else the batch stays in its channel
}

// beginTurn reports whether the run may take another batch. If not, ctx has ended.
func (d *drain) beginTurn(ctx context.Context) bool {
	lingered := d.lingers
	var halting bool
	d.lingers, halting = d.flusher.beginTurn()
	switch {
	case halting && d.flushEnd.IsZero():
		d.flushEnd = time.Now().Add(flushTakeMax)
		d.dry = d.dry[:0]
	case halting && !time.Now().Before(d.flushEnd):
		d.endFlush(ctx)
		return false
	}
	if lingered && !d.lingers {
		d.dry = d.dry[:0]
		for _, o := range d.members {
			*o.batching = batching{}
		}
	}
	return true
}

// endFlush waits for the halt, which then interrupts no delivery.
func (d *drain) endFlush(ctx context.Context) {
	d.flusher.rest()
	<-ctx.Done()
}

// beginWait returns a child of the run's context that the flusher can end. It is reused until
// then, since behind a small channel the run waits for every batch.
func (d *drain) beginWait(ctx context.Context) context.Context {
	if d.unwoken == nil || d.unwoken.Err() != nil {
		d.unwoken, d.wake = context.WithCancel(ctx)
	}
	d.flusher.beginWait(d.wake)
	return d.unwoken
}

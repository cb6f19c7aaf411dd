package source

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/sluicehq/sluice/actors/internal/finish"
	"github.com/sluicehq/sluice/actors/internal/jvm"
	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/interceptor"
	"github.com/sluicehq/sluice/persistence/record"
)

const (
	// What a source may emit ahead of its Java interceptors. A larger batch goes alone.
	pipelineBatches = 64
	pipelineBytes   = 8 << 20
	// pipelineFlush is how long those batches may still take when the source stops.
	pipelineFlush = time.Second
	// onlyCopyFlush is that time for batches that cannot be read again. The JVM is stopped after it,
	// and the rest become dead letters.
	onlyCopyFlush = 5 * time.Second
)

// pipeline lets Emit return while a batch is with the chain's first Java interceptors. The JVM then
// always has the next batch at hand, and neither process waits for the other to wake up.
type pipeline struct {
	*emitter
	first int // in the chain
	java  *interceptor.Java
	room  *semaphore.Weighted
	queue chan inTransit
	ctx   context.Context // ends when the queued batches are discarded
	abort context.CancelFunc
	// finishing is for the puts of batches that cannot be read again.
	finishing context.Context

	onlyCopy atomic.Bool // the source cannot read again
	lost     int         // of its events
}

// inTransit is a batch in a pipeline.
type inTransit struct {
	plan   *plan
	batch  *record.Slab
	at     api.Checkpoint
	weight int64
	call   *jvm.Pending // nil if the batch was not sent ahead
}

func isJava(in interceptor.Interceptor) bool {
	_, ok := in.(*interceptor.Java)
	return ok
}

// startPipeline gives e a pipeline if it has Java interceptors. drain returns when that is empty.
func (e *emitter) startPipeline(run context.Context) (drain func()) {
	first := slices.IndexFunc(e.chain, isJava)
	if first < 0 {
		return func() {}
	}
	q := &pipeline{
		emitter: e, first: first, java: e.chain[first].(*interceptor.Java),
		room: semaphore.NewWeighted(pipelineBytes), queue: make(chan inTransit, pipelineBatches), finishing: finish.Context(run),
	}
	q.ctx, q.abort = context.WithCancel(context.WithoutCancel(run))
	unbind := context.AfterFunc(run, func() {
		defer api.Recover(run)
		flush := pipelineFlush
		if q.onlyCopy.Load() {
			flush = onlyCopyFlush
		}
		time.AfterFunc(flush, q.abort)
	})
	e.pipeline = q
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer api.Recover(run)
		for t := range q.queue {
			q.complete(t)
		}
	}()
	return func() {
		close(q.queue)
		<-done
		if q.lost > 0 {
			q.Log.Warn("source stopped before its last events had passed its Java interceptors and reached a channel; they are lost", "events", q.lost)
		}
		unbind()
		q.abort()
	}
}

// add takes over a batch and its plan. The caller holds emitting.
func (q *pipeline) add(ctx context.Context, p *plan, batch *record.Slab, at api.Checkpoint) error {
	t := inTransit{plan: p, batch: batch, at: at, weight: int64(min(max(batch.Size(), pipelineBytes/pipelineBatches), pipelineBytes))}
	// A source without a position cannot wait for a fixed plugin: the restart would lose all that it holds.
	p.java = interceptor.JavaMode{Reject: at.Stream == "", Source: q.Name}
	if at.Stream == "" {
		q.onlyCopy.Store(true)
	}
	err := q.room.Acquire(ctx, t.weight)
	if err == nil {
		if err = q.interceptBefore(p, batch); !errors.Is(err, errPoisoned) {
			if err == nil && q.ctx.Err() == nil { // otherwise complete retries it
				t.call = q.java.Send(batch, p.java)
			}
			q.queue <- t
			return nil
		}
		q.room.Release(t.weight)
	}
	defer p.free()
	defer batch.Release()
	return q.undoOrReject(ctx, p, batch, err)
}

// interceptBefore runs the native interceptors that precede the Java ones.
func (q *pipeline) interceptBefore(p *plan, batch *record.Slab) error {
	if q.first == 0 {
		return nil
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.intercept(p, batch, q.first)
}

// complete takes a batch the rest of the way. After a discarded one none may follow, as its
// checkpoint would skip that one.
func (q *pipeline) complete(t inTransit) {
	defer q.room.Release(t.weight)
	records := t.plan.records
	if q.ctx.Err() == nil {
		q.receive(t)
	}
	err := q.ctx.Err()
	switch {
	case t.at.Stream == "":
		err = q.completeOnlyCopy(t)
	case err == nil:
		err = q.shapeAndEmit(q.ctx, t.plan, t.batch, t.at)
	default:
		q.discard(t)
	}
	if err != nil {
		q.abort()
		if t.at.Stream == "" {
			q.Counters.Lost.Add(int64(records))
			q.lost += records
		}
	}
}

// completeOnlyCopy takes a batch that cannot be read again to its channels, or else to the dead letters.
func (q *pipeline) completeOnlyCopy(t inTransit) error {
	defer t.plan.free()
	defer t.batch.Release()
	if q.ctx.Err() != nil || q.shapeWithRetries(q.ctx, t.plan, t.batch) != nil {
		return q.rejectAll(t.plan, t.batch)
	}
	if q.finishing.Err() != nil && !q.halted.Load() { // the source has failed
		return q.emit(q.ctx, t.plan, t.at)
	}
	return q.putOrReject(q.finishing, t.plan, t.batch, func(ctx context.Context) error { return q.emit(ctx, t.plan, t.at) })
}

// receive applies the JVM's reply. Without one, the batch is still to be intercepted.
func (q *pipeline) receive(t inTransit) {
	if t.call == nil {
		return
	}
	before := t.batch.Len()
	result, err := q.java.Receive(q.ctx, t.call, t.batch, t.plan.java)
	if err == nil {
		q.passedJava(t.plan, result, before-t.batch.Len())
	} else if thrown, ok := errors.AsType[*jvm.Error](err); ok && !thrown.Fatal {
		q.Counters.GenericProcessingFail.Add(1)
		q.Log.Warn("Java interceptor failed; retrying the batch", "err", err, "stack", thrown.Stack)
	}
}

func (q *pipeline) discard(t inTransit) {
	t.batch.Release()
	q.ledger.undo(t.plan.records)
	t.plan.free()
}

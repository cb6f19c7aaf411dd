package source

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"golang.org/x/time/rate"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/internal/finish"
	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/interceptor"
	"github.com/sluicehq/sluice/actors/source/internal/batching"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// errPoisoned is the answer to a batch on which an interceptor panicked.
var errPoisoned = errors.New("an interceptor panicked")

// windowMax is how many batches of one source may be on their way to the disk.
const windowMax = 32

// emitter is the Out of one run of a source: interceptors, selector, put.
type emitter struct {
	*Spec
	self    *actor.PID
	stored  stored
	rules   []string // what the interceptors are called where they drop something
	window  chan struct{}
	writing byteWindow              // of the batches in window
	stopped context.CancelCauseFunc // ends the run
	putters chan *putter            // free ones
	settled func(seq uint64)        // is settle, bound once

	redrives     bool // it belongs to a Redriver
	rejectionLog rate.Sometimes

	pipeline *pipeline // nil without Java interceptors; otherwise only its goroutine emits

	emitting sync.Mutex          // keeps the batches of Emit in order
	keys     map[string][][]byte // see checkpointKey; of emitting
	mu       sync.Mutex          // one batch at a time through what is below
	chain    []interceptor.Interceptor
	letters  *deadLetters
	selector selector
	routes   routes
}

// Emit is for sources that can read again: it never gives up.
func (e *emitter) Emit(ctx context.Context, batch *record.Slab, at api.Checkpoint) error {
	if err := e.awaitResume(ctx, batch); err != nil {
		return err
	}
	if err := e.waitWhilePaused(ctx); err != nil {
		batch.Release()
		return err
	}
	e.emitting.Lock()
	defer e.emitting.Unlock()
	e.TapIn.Offer(batch)
	records := batch.Len()
	e.ledger.begin(records)
	e.Counters.EventReceived.Add(int64(records))
	e.Counters.AppendBatchReceived.Add(1)
	if e.pipeline != nil {
		return e.pipeline.add(ctx, newPlan(batch), batch, at)
	}
	return e.shapeAndEmit(ctx, newPlan(batch), batch, at)
}

// shapeAndEmit takes over a batch and its plan, and retries until they are taken or ctx ends.
func (e *emitter) shapeAndEmit(ctx context.Context, p *plan, batch *record.Slab, at api.Checkpoint) error {
	defer p.free()
	defer batch.Release()
	if err := e.shapeWithRetries(ctx, p, batch); err != nil {
		return e.undoOrReject(ctx, p, batch, err)
	}
	return e.putOrReject(ctx, p, batch, func(ctx context.Context) error { return e.emit(ctx, p, at) })
}

// shapeWithRetries retries until ctx ends. The caller keeps its reference to batch.
func (e *emitter) shapeWithRetries(ctx context.Context, p *plan, batch *record.Slab) error {
	for attempt := 0; ; attempt++ {
		p.dead.final = finish.Begun(ctx)
		batch.Retain()
		err := e.shape(p, batch)
		if err == nil {
			return nil
		}
		e.Counters.GenericProcessingFail.Add(1)
		if errors.Is(err, errPoisoned) {
			return err
		}
		if err := e.pause(ctx, err, putBackoff.Delay(attempt)); err != nil {
			return err
		}
	}
}

// putBackoff is the wait before a batch that was refused is offered again.
var putBackoff = backoff.Policy{Min: 100 * time.Millisecond, Max: 5 * time.Second}

// pause waits because of why, for all to see. A halted source that has to empty its sockets and
// pipes gives up with remoteWait.
func (e *emitter) pause(ctx context.Context, why error, d time.Duration) error {
	waiting := ctx
	if finish.Allowed(ctx) {
		if e.remoteWait.ctx.Err() != nil {
			return why
		}
		var cancel context.CancelFunc
		waiting, cancel = e.remoteWait.bound(ctx)
		defer cancel()
	}
	e.Tree.NoteError(e.self, why, d)
	e.Log.Warn("cannot put batch into its channels; retrying", "err", why, "retry", d)
	if !backoff.Sleep(waiting, d) && ctx.Err() != nil {
		return ctx.Err()
	}
	e.Tree.Note(e.self, stateRunning, "", 0)
	return nil
}

// emit puts the shares of a plan that their channels do not have yet. Batches
// too large for a channel go in pieces, the checkpoint with the last one.
func (e *emitter) emit(ctx context.Context, p *plan, at api.Checkpoint) error {
	e.bestEffort(p.optional)
	if at.Anew {
		e.forget(at.Stream)
	}
	rest := p.required[:0]
	for _, s := range p.required {
		if e.stored.has(e.Channels[s.channel].StateName(), at) {
			s.batch.Release() // since an earlier run
			continue
		}
		rest = append(rest, s)
	}
	p.required = rest
	copies := copiesOf(p.required)
	e.ledger.routePlan(p, copies)
	pieces := e.cut(p)
	for i, piece := range pieces {
		mark := api.Checkpoint{}
		if i == len(pieces)-1 {
			mark = at
		}
		if err := e.putForEver(ctx, piece, mark); err != nil {
			for _, late := range pieces[i+1:] {
				e.refuse(late)
			}
			return err
		}
	}
	e.Counters.EventAccepted.Add(int64(p.records))
	e.Counters.AppendBatchAccepted.Add(1)
	return nil
}

// forget drops what is stored of a stream, on the disk before anything that is put
// later.
func (e *emitter) forget(stream string) {
	w := new(persistence.Write)
	for c, streams := range e.stored {
		delete(streams, stream)
		w.Deletes = append(w.Deletes,
			e.key(c, keyPut+stream), e.key(c, keyLag+stream))
	}
	w.Done = func(err error) {
		if err != nil {
			e.Log.Warn("cannot delete checkpoints", "stream", stream, "err", err)
		}
	}
	e.Spec.Store.Submit(w)
}

// putForEver puts shares, whose references it takes over, and tries again
// until they are taken or ctx ends.
func (e *emitter) putForEver(ctx context.Context, shares []share, at api.Checkpoint) error {
	if err := e.flights.awaitRoom(ctx); err != nil {
		e.refuse(shares)
		return err
	}
	if err := e.writing.await(ctx); err != nil {
		e.refuse(shares)
		return err
	}
	select {
	case e.window <- struct{}{}:
	case <-ctx.Done():
		e.refuse(shares)
		return ctx.Err()
	}
	for attempt := 0; ; attempt++ {
		for _, s := range shares {
			s.batch.Retain() // the put's own
		}
		err := e.put(ctx, shares, at)
		if err == nil {
			drain(shares)
			return nil
		}
		if ctx.Err() != nil {
			err = ctx.Err()
		} else if !fullAtStop(ctx, err) {
			e.Counters.ChannelWriteFail.Add(1)
			err = e.pause(ctx, err, putBackoff.Delay(attempt))
		}
		if err != nil {
			<-e.window
			e.refuse(shares)
			return err
		}
	}
}

// refuse gives up shares: whoever sent their records keeps them.
func (e *emitter) refuse(shares []share) {
	e.ledger.refuse(shares)
	drain(shares)
}

var _ batching.Limiter = (*emitter)(nil)

// BatchLimit implements batching.Limiter.
func (e *emitter) BatchLimit() int {
	limit := math.MaxInt
	for _, c := range e.Channels {
		limit = min(limit, c.Capacity())
	}
	return limit
}

// Durable implements batching.Durability.
func (e *emitter) Durable() bool { return slices.ContainsFunc(e.Channels, channel.Ref.Durable) }

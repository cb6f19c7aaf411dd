package source

import (
	"context"
	"fmt"
	"time"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/internal/finish"
	"github.com/sluicehq/sluice/actors/internal/jvm"
	"github.com/sluicehq/sluice/persistence/record"
)

// Store is for sources that cannot read again: it returns when every required
// channel has the batch, or with the reason why none has.
func (e *emitter) Store(ctx context.Context, batch *record.Slab) error {
	if err := e.awaitResume(ctx, batch); err != nil {
		return err
	}
	if e.Paused.Load() && !finish.Begun(ctx) && !e.keepsInput(ctx) {
		batch.Release()
		return errPaused
	}
	e.TapIn.Offer(batch)
	records := batch.Len()
	e.ledger.begin(records)
	e.Counters.EventReceived.Add(int64(records))
	e.Counters.AppendBatchReceived.Add(1)
	p := newPlan(batch)
	defer p.free()
	p.dead.final = finish.Begun(ctx)
	p.java.Single = records == 1 && jvm.IsSingle(ctx)
	batch.Retain()
	defer batch.Release()
	if err := e.shape(p, batch); err != nil {
		e.Counters.GenericProcessingFail.Add(1)
		return e.undoOrReject(ctx, p, batch, err)
	}
	for _, s := range p.required {
		if e.Whole && (s.batch.Len() > e.Channels[s.channel].Capacity() || e.tooLarge(s)) {
			p.release()
			e.ledger.undo(records)
			e.Counters.ChannelWriteFail.Add(1)
			return fmt.Errorf("channel %s: %w", e.Channels[s.channel].Name(), channel.ErrTooLarge)
		}
	}
	return e.putOrReject(ctx, p, batch, func(ctx context.Context) error { return e.storePlan(ctx, p) })
}

// storePlan takes over the shares of p, and returns when the required ones are stored.
func (e *emitter) storePlan(ctx context.Context, p *plan) error {
	e.ledger.routePlan(p, copiesOf(p.required))
	pieces := e.cut(p)
	for i, piece := range pieces {
		if err := e.storeOne(ctx, piece); err != nil {
			for _, late := range pieces[i:] {
				e.refuse(late)
			}
			drain(p.optional)
			e.Counters.ChannelWriteFail.Add(1)
			return err
		}
		drain(piece)
	}
	e.bestEffort(p.optional)
	e.Counters.EventAccepted.Add(int64(p.records))
	e.Counters.AppendBatchAccepted.Add(1)
	return nil
}

// storeOne puts shares and waits until they are stored. It keeps the
// references of its caller.
func (e *emitter) storeOne(ctx context.Context, shares []share) error {
	if len(shares) == 0 {
		return nil
	}
	p := e.putter()
	defer e.free(p)
	wait := time.Millisecond
	for _, s := range shares {
		s.batch.Retain()
		p.shares = append(p.shares, channel.Share{To: e.Channels[s.channel], Batch: s.batch})
		wait = max(wait, e.Channels[s.channel].KeepAlive())
	}
	if err := channel.Put(ctx, p.Asker, e.Spec.Store, p.shares, wait, p.done); err != nil {
		return err
	}
	if err := <-p.stored; err != nil {
		return err
	}
	e.ledger.arrive(copiesOf(shares))
	return nil
}

// bestEffort offers optional shares once, without waiting, and takes their
// references over.
func (e *emitter) bestEffort(optional []share) {
	for _, s := range optional {
		c := e.Channels[s.channel]
		n := s.batch.Len()
		e.ledger.route(0, 0, n)
		p := e.putter()
		ctx := context.Background()
		if e.isRemote(s) {
			ctx = e.remoteWait.ctx
		}
		err := channel.Put(ctx, p.Asker, e.Spec.Store, []channel.Share{{To: c, Batch: s.batch}}, time.Millisecond, func(err error) {
			if err != nil {
				e.ledger.lose(n, 0)
				return
			}
			e.ledger.arrive(n)
		})
		e.free(p)
		if err != nil {
			e.ledger.lose(n, 0)
			e.drop("optional channel "+c.Name(), n)
			e.Log.Debug("optional channel refused a batch; dropping its copy", "channel", c.Name(), "err", err)
		}
	}
}

package source

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/internal/deadletter"
	"github.com/sluicehq/sluice/actors/internal/finish"
	"github.com/sluicehq/sluice/actors/internal/runloop"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
)

// allowFinish gives run a finishing context. After Halt that lasts until the agent stops the
// actor. After a failure it ends with run, so that it does not delay the restart.
func (s *Spec) allowFinish(run context.Context, self *actor.PID) (context.Context, context.CancelFunc) {
	run, abort := finish.Allow(run)
	alive, release := s.Tree.While(finish.Context(run), self.Id)
	task.Go(s.Tree.Owner(self.Id), func() {
		defer release()
		defer abort()
		_ = task.Wait(alive, run.Done())
		if s.halted.Load() && errors.Is(context.Cause(run), runloop.ErrHalted) {
			<-alive.Done()
		}
	})
	return run, abort
}

// remoteWait ends when a halted source stops retrying, and stops waiting for its Kafka and Java
// channels. Unlike the others, they cannot be made to take its last input.
type remoteWait struct {
	ctx    context.Context
	cancel context.CancelFunc
	hasJVM atomic.Bool // for its interceptors or selector, which end after onlyCopyFlush
}

// remoteWaitMax keeps a blocked channel from using up a long --drain.
const remoteWaitMax = 7500 * time.Millisecond

// limit leaves at least half of the time of a halt for making dead letters.
func (w *remoteWait) limit(halt time.Duration) time.Duration {
	if w.hasJVM.Load() {
		halt = min(halt, onlyCopyFlush)
	}
	return min(halt/2, remoteWaitMax)
}

// bound returns a context that ends with ctx or with w.
func (w *remoteWait) bound(ctx context.Context) (context.Context, context.CancelFunc) {
	bounded, cancel := context.WithCancel(ctx)
	unbind := context.AfterFunc(w.ctx, cancel)
	return bounded, func() {
		unbind()
		cancel()
	}
}

// keepsInput reports whether a batch that fails under ctx must become dead letters: its source is
// halted, and has the only copy. That still holds once the finishing context has ended.
func (s *Spec) keepsInput(ctx context.Context) bool { return finish.Allowed(ctx) && s.halted.Load() }

func (e *emitter) isRemote(s share) bool {
	c := e.Channels[s.channel]
	return c.Durable() && !c.Placed()
}

// fullAtStop reports whether a halted source has found no room, and no memory to exceed the capacity.
func fullAtStop(ctx context.Context, err error) bool {
	return errors.Is(err, channel.ErrFull) && finish.Begun(ctx)
}

// putOrReject calls put for a batch that has passed its interceptors. If ctx is a finishing context,
// a batch that a channel does not take from a halted source becomes dead letters. The caller
// keeps its reference to batch.
func (e *emitter) putOrReject(ctx context.Context, p *plan, batch *record.Slab, put func(context.Context) error) error {
	if !finish.Allowed(ctx) || !slices.ContainsFunc(p.required, e.isRemote) {
		err := put(ctx)
		if fullAtStop(ctx, err) || err != nil && e.keepsInput(ctx) {
			return e.rejectIntercepted(batch)
		}
		return err
	}
	if e.remoteWait.ctx.Err() != nil {
		e.ledger.routePlan(p, copiesOf(p.required))
		e.refuse(p.required)
		drain(p.optional) // the redrive serves those channels too
		return e.rejectIntercepted(batch)
	}
	waiting, cancel := e.remoteWait.bound(ctx)
	defer cancel()
	err := put(waiting)
	if err != nil && e.keepsInput(ctx) {
		return e.rejectIntercepted(batch)
	}
	return err
}

// rejectIntercepted makes dead letters of a batch that the ledger has written off as refused.
func (e *emitter) rejectIntercepted(batch *record.Slab) error {
	rest := stoppedLetters(deadletter.Origin{Source: e.Name}, batch, notTaken)
	e.mu.Lock()
	defer e.mu.Unlock()
	if err := e.letters.write(&rest); err != nil {
		return err
	}
	e.ledger.change(func(t *Tally) {
		t.Received += int64(batch.Len())
		t.DeadLettered += int64(batch.Len())
	})
	return nil
}

// undoOrReject follows err, which has kept a batch from passing its interceptors and selector.
// The caller keeps its reference to batch.
func (e *emitter) undoOrReject(ctx context.Context, p *plan, batch *record.Slab, err error) error {
	if e.keepsInput(ctx) {
		return e.rejectAll(p, batch)
	}
	e.ledger.undo(p.records)
	return err
}

// rejectAll makes dead letters of a batch that has not passed all interceptors and the selector.
func (e *emitter) rejectAll(p *plan, batch *record.Slab) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	from, reason := deadletter.Origin{Source: e.Name}, notTaken
	if p.intercepted < len(e.chain) {
		from.Interceptor, reason = e.letters.names[p.intercepted], notIntercepted
	}
	rest := stoppedLetters(from, batch, reason)
	p.dead.final = true
	if err := errors.Join(e.letters.write(&p.dead), e.letters.write(&rest)); err != nil {
		e.ledger.undo(p.records)
		return err
	}
	p.dead.letters = append(p.dead.letters, rest.letters...)
	e.ledger.routePlan(p, 0)
	return nil
}

// The reasons in the dead letters of a stop.
const (
	notTaken       = "the source stopped before its channel had taken the event"
	notIntercepted = "the source stopped before the event had passed its interceptors"
)

func stoppedLetters(from deadletter.Origin, batch *record.Slab, reason string) rejected {
	rest := rejected{final: true}
	for i := range batch.Len() {
		rest.letters = append(rest.letters, deadletter.NewLetter(from, batch, i, deadletter.CodeStopped, reason))
	}
	return rest
}

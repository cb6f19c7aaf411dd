package source

import (
	"context"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/internal/ask"
	"github.com/sluicehq/sluice/internal/task"
)

// Ref is the address of a source.
type Ref struct {
	system *actor.ActorSystem
	pid    *actor.PID
	spec   *Spec
}

// Name of the source.
func (r Ref) Name() string { return r.spec.Name }

// PID of the source's actor, for its parent.
func (r Ref) PID() *actor.PID { return r.pid }

// Tally is where the source's records are now.
func (r Ref) Tally() Tally { return r.spec.ledger.now() }

// Counters of the source. They go on counting.
func (r Ref) Counters() *api.Counters { return &r.spec.Counters }

// Dropped is how many records each rule left out.
func (r Ref) Dropped() map[string]int64 { return r.spec.droppedByRule() }

// AwaitOpen returns when whoever connects to the source is heard: it listens, or
// does not have to, or its first run has already failed.
func (r Ref) AwaitOpen(ctx context.Context) error {
	return task.Wait(ctx, r.spec.opened)
}

// Halt stops reading and returns when everything read is in its channels.
func (r Ref) Halt(ctx context.Context) error {
	r.spec.halted.Store(true) // also if the actor is stopped before it has the message
	if end, bounded := ctx.Deadline(); bounded {
		defer time.AfterFunc(r.spec.remoteWait.limit(time.Until(end)), r.spec.remoteWait.cancel).Stop()
	}
	_, err := ask.For[Halted](ctx, r.system, r.pid, Halt{})
	if err != nil {
		r.spec.remoteWait.cancel()
	}
	return err
}

// Halt ends the run of the source for good.
// From agent. Answered by Halted.
type Halt struct{}

// Halted says that the run has ended and that nothing is on its way any more.
type Halted struct{}

// Messages of the source to itself, from its goroutines.
type (
	// made brings the source that a run has made.
	made struct{ source api.Source }
	// opened says that the source has got past its start. A custom Source may not be comparable.
	opened struct{ made *made }
	// settled says that batches have come to their end.
	settled struct{}
	// poisoned says that an interceptor panicked.
	poisoned struct {
		reason any
		stack  []byte
	}
	// flush writes checkpoints of batches of which a channel got nothing.
	flush struct{}
)

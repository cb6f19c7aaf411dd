package sink

import (
	"context"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/internal/ask"
	"github.com/sluicehq/sluice/internal/task"
)

// Ref is the address of a sink, or of a group of sinks that take turns.
type Ref struct {
	system *actor.ActorSystem
	pid    *actor.PID
	spec   *Spec
}

// Name of the sink, or of the group.
func (r Ref) Name() string { return r.spec.Name }

// PID of the sink's actor, for its parent.
func (r Ref) PID() *actor.PID { return r.pid }

// Members are the sinks of the group; a sink without a group is its only one.
func (r Ref) Members() []*Member { return r.spec.Members }

// AwaitOpen returns when the sinks have started, or their state tells why not.
func (r Ref) AwaitOpen(ctx context.Context) error {
	return task.Wait(ctx, r.spec.opened)
}

// Halt sends a batch that waits to fill, stops taking, and returns when everything
// delivered is committed and the sinks are closed.
func (r Ref) Halt(ctx context.Context) error {
	r.spec.flusher.flush(ctx)
	r.announceStop(ctx)
	_, err := ask.For[Halted](ctx, r.system, r.pid, Halt{})
	return err
}

// Halt ends the run of the sink for good.
// From agent. Answered by Halted.
type Halt struct{}

// Halted says that the run has ended.
type Halted struct{}

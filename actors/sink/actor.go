package sink

import (
	"errors"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/internal/runloop"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/backoff"
)

// Actor runs one sink, or a group of sinks of which one delivers at a time.
type Actor struct {
	*Spec
	loop runloop.Loop
}

// Receive is the table of contents of the actor.
func (a *Actor) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started, runloop.Due:
		a.loop.Start(ctx)
	case runloop.Ended:
		a.ended(ctx, m)
	case Halt:
		a.loop.Halt(ctx, Halted{})
	case *actor.Stopping, *actor.Restarting:
		a.loop.Stop()
	}
}

// Times between two runs of a sink that could not go on.
var rerun = backoff.Policy{Min: 250 * time.Millisecond, Max: 30 * time.Second}

func (a *Actor) ended(ctx actor.Context, m runloop.Ended) {
	if !a.loop.Current(m) {
		return
	}
	defer a.tried()
	switch halted := a.loop.Finish(ctx, m); {
	case halted:
		if m.Err != nil {
			a.Log.Warn("sink stopped with an error", "sink", a.Name, "err", m.Err)
		}
	case errors.Is(m.Err, errUnsynced):
		a.loop.Disable()
		a.Log.Error("sink failed and will not be retried", "sink", a.Name, "err", m.Err)
		a.Tree.Note(ctx.Self(), supervise.Failed, m.Err.Error(), 0)
	default:
		a.loop.Retry(ctx, m, a.Log.With("sink", a.Name), "sink failed")
	}
}

package source

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/internal/finish"
	"github.com/sluicehq/sluice/actors/internal/runloop"
	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/backoff"
)

// The states that a source tells of itself.
const (
	stateRunning = supervise.Running
	stateBackoff = supervise.Backoff
	stateDone    = supervise.Done
)

// Actor runs one source and puts what it reads into its channels.
type Actor struct {
	*Spec
	source api.Source // of the run; nil until it is made
	made   *made      // that brought source
	loop   runloop.Loop
	landed []flight // of settle, used again
}

// Receive is the table of contents of the actor.
func (a *Actor) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		a.flights.begin(a.writeLags)
		a.start(ctx)
		a.arm(ctx)
	case runloop.Due:
		a.start(ctx)
	case *made:
		a.source, a.made = m.source, m
	case opened:
		a.isUp(ctx, m)
	case settled:
		a.settle()
	case flush:
		a.flights.flush()
		a.activity.tick(a.ledger.now().Put, time.Now())
		a.arm(ctx)
	case poisoned:
		panic(&supervise.Failure{Reason: m.reason, Stack: m.stack})
	case runloop.Ended:
		a.ended(ctx, m)
	case finish.FlushLines:
		if f, ok := a.source.(finish.LineFlusher); ok {
			f.FlushLines()
		}
	case Halt:
		a.halted.Store(true)
		a.loop.Halt(ctx, Halted{})
	case *actor.Stopping, *actor.Restarting:
		a.stop()
	}
}

// start begins a run in a goroutine of its own: it may block for as long as it
// likes, and the actor stays able to stop it.
func (a *Actor) start(ctx actor.Context) {
	if a.loop.Start(ctx) {
		a.source, a.made = nil, nil
	}
}

// isUp ends the backoff of a source that failed before: a try that fails again must not
// show as running in between.
func (a *Actor) isUp(ctx actor.Context, m opened) {
	if !a.loop.Running() || m.made != a.made {
		return
	}
	if a.loop.Retrying() {
		a.Tree.Note(ctx.Self(), stateRunning, "", 0)
	}
	a.open()
}

// Times between two runs of a source that failed, as Flume's supervisor has it
// for the first, later and later for the next.
var rerun = backoff.Policy{Min: time.Second, Max: time.Minute}

func (a *Actor) ended(ctx actor.Context, m runloop.Ended) {
	if !a.loop.Current(m) {
		return
	}
	defer a.open() // once the state tells how it ended
	switch halted := a.loop.Finish(ctx, m); {
	case halted:
	case m.Err == nil && a.lastProblem() != "":
		a.Log.Error("source failed and will not be retried; fix the cause, then restart it", "err", a.lastProblem())
		a.Tree.Note(ctx.Self(), supervise.Failed, a.lastProblem(), 0)
	case m.Err == nil:
		a.Log.Info("source finished: end of input")
		a.Tree.Note(ctx.Self(), stateDone, "", 0)
	default:
		a.loop.Retry(ctx, m, a.Log, "source failed")
	}
}

// lastProblem is what the source of a run that has ended still had to report.
func (a *Actor) lastProblem() string {
	if w, ok := a.source.(watched); ok {
		if p := w.Problem(); p != nil {
			return p.Reason
		}
	}
	return ""
}

// settle tells the source what has come to its end.
func (a *Actor) settle() {
	a.landed = a.flights.take(a.landed)
	for _, f := range a.landed {
		if a.source != nil {
			a.source.Settled(f.at)
		}
	}
}

// flushEvery is how often checkpoints are written for channels that got
// nothing of the batches they belong to.
const flushEvery = time.Second

func (a *Actor) arm(ctx actor.Context) {
	supervise.IncarnationOf(ctx).After(flushEvery, flush{})
}

func (a *Actor) stop() {
	a.loop.Stop()
	a.flights.leave()
	a.open()
}

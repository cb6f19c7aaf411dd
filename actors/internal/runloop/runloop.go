// Package runloop is the lifecycle that the source and sink actors share. The actor
// stays responsive while a goroutine does the blocking work: a run. Runs never
// overlap, a failed one is retried with backoff, and a panic in one fails the actor.
package runloop

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
)

// ErrHalted is the cause of a run's context when the run was ended on purpose.
var ErrHalted = errors.New("halted")

// Crash is the cause of a run's context after a panic in another goroutine of the run.
type Crash supervise.Failure

func (c *Crash) Error() string { return fmt.Sprintf("panic: %v", c.Reason) }

// Func is one run. It may block until ctx ends, and may end ctx itself. It returns a
// *supervise.Failure for a panic that it recovered.
type Func func(ctx context.Context, cancel context.CancelCauseFunc, self *actor.PID) error

// Messages that the actor must pass to its Loop.
type (
	// Due says that the backoff is over: call Start.
	Due struct{}
	// Ended says that a run is over: call Finish if it is Current.
	Ended struct {
		Err    error
		run    *run
		ranFor time.Duration
	}
)

// History is what must outlive a restart of the actor. The zero value is ready.
type History struct {
	last   chan struct{} // closed when the latest run has ended
	halted bool
}

// Await returns when the latest run is over. Call it only once the actor has stopped.
func (h *History) Await() {
	if h.last != nil {
		<-h.last
	}
}

// Loop drives the runs of one incarnation of an actor. Only Receive calls its methods.
type Loop struct {
	History *History
	Run     Func
	// Backoff spaces the retries. A run that lasted longer than its Max resets it.
	Backoff backoff.Policy
	Tree    *supervise.Tree

	current  *run         // nil between runs
	failures int          // consecutive failed runs
	halting  []*actor.PID // who waits for the current run to end
	reply    any          // what they are sent then
}

type run struct{ cancel context.CancelCauseFunc }

// Running reports whether a run is under way.
func (l *Loop) Running() bool { return l.current != nil }

// Retrying reports whether the previous run failed.
func (l *Loop) Retrying() bool { return l.failures > 0 }

// Start begins a run and reports whether it did. It does nothing after Halt or during a run.
// The run is halted when the actor fails.
func (l *Loop) Start(ctx actor.Context) bool {
	if l.History.halted || l.current != nil {
		return false
	}
	runCtx, cancel := context.WithCancelCause(context.Background())
	r := &run{cancel}
	previous, done := l.History.last, make(chan struct{})
	l.current, l.History.last = r, done
	unbind := context.AfterFunc(supervise.IncarnationOf(ctx).Context(), func() { cancel(ErrHalted) })
	fn, root, self := l.Run, ctx.ActorSystem().Root, ctx.Self()
	end := l.Tree.BeginRun(self.Id)
	task.Go(l.Tree.Owner(self.Id), func() {
		defer end()
		if previous != nil {
			<-previous // the run of a crashed incarnation may still hold files and ports
		}
		start := time.Now()
		err := fn.call(runCtx, cancel, self)
		unbind()
		close(done)
		root.Send(self, Ended{Err: err, run: r, ranFor: time.Since(start)})
	})
	return true
}

func (fn Func) call(ctx context.Context, cancel context.CancelCauseFunc, self *actor.PID) (err error) {
	defer task.Recover(func(failure error) {
		err = failure
		cancel(err)
	})
	return fn(ctx, cancel, self)
}

// Current reports whether m is about this loop's run, not an earlier incarnation's.
func (l *Loop) Current(m Ended) bool { return l.current != nil && l.current == m.run }

// Finish takes note of the current run's end and reports whether the loop is halted.
// If not, and the run panicked, Finish panics too so that the supervisor sees it.
func (l *Loop) Finish(ctx actor.Context, m Ended) (halted bool) {
	l.current = nil
	if l.History.halted {
		l.answerHalts(ctx)
		return true
	}
	if failure, ok := errors.AsType[*supervise.Failure](m.Err); ok {
		panic(failure)
	}
	return false
}

// Retry logs the failed run as what, shows the actor in BACKOFF and schedules Due.
func (l *Loop) Retry(ctx actor.Context, m Ended, log *slog.Logger, what string) {
	if m.ranFor > l.Backoff.Max {
		l.failures = 0
	}
	wait := l.Backoff.Delay(l.failures)
	l.failures++
	log.Warn(what, "err", m.Err, "retry", wait)
	l.Tree.NoteError(ctx.Self(), m.Err, wait)
	supervise.IncarnationOf(ctx).After(wait, Due{})
}

// Disable prevents further runs, also after a restart of the actor.
func (l *Loop) Disable() { l.History.halted = true }

// Halt ends the loop for good, and sends reply to the sender once no run is left.
func (l *Loop) Halt(ctx actor.Context, reply any) {
	l.Disable()
	l.halting, l.reply = append(l.halting, ctx.Sender()), reply
	if l.current == nil {
		l.answerHalts(ctx)
		return
	}
	l.current.cancel(ErrHalted)
}

func (l *Loop) answerHalts(ctx actor.Context) {
	for _, who := range l.halting {
		ctx.Send(who, l.reply)
	}
	l.halting = nil
}

// Stop cancels the run of an actor that stops or restarts. It does not wait; Tree.AwaitRuns does.
func (l *Loop) Stop() {
	if l.current != nil {
		l.current.cancel(ErrHalted)
	}
}

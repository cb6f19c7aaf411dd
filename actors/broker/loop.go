package broker

import (
	"context"
	"time"

	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
)

// loop is a service below the broker. Each incarnation builds its state from the applied metadata.
type loop struct {
	service *supervise.Service
	name    string
	wake    bell // outlives incarnations, so that no wake-up is lost
}

func newLoop(name string, run func(*supervise.Run)) *loop {
	return &loop{supervise.NewService(name, run), name, newBell()}
}

// start spawns the loop's actor under the broker.
func (l *loop) start(e *nodeEnv) error { return l.service.Start(e.Tree, e.under) }

// stop cancels the loop and waits for its goroutines. The actor stops with the broker's.
func (l *loop) stop() { l.service.Stop() }

// nudge makes the loop do another pass.
func (l *loop) nudge() { l.wake.ring() }

// every calls pass at once, then at each interval and after each nudge, until ctx ends.
// A long pass is followed by a pause: one that looks at every partition would otherwise run
// without end while thousands of them nudge it.
func (l *loop) every(ctx context.Context, interval time.Duration, pass func()) {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for l.proceed(ctx) {
		began := time.Now()
		pass()
		if took := time.Since(began); took > longPass {
			backoff.Sleep(ctx, min(pausePerPass*took, pauseMax))
		}
		select {
		case <-l.wake:
		case <-tick.C:
		case <-ctx.Done():
		}
	}
}

const (
	longPass     = 200 * time.Microsecond
	pausePerPass = 20
	pauseMax     = 100 * time.Millisecond
)

// proceed waits while the loop is paused, and reports whether ctx is still alive.
func (l *loop) proceed(ctx context.Context) bool {
	return l.service.Current().Proceed() && ctx.Err() == nil
}

// goFor runs a short task in a goroutine. If it panics, the actor at path fails.
func (e *nodeEnv) goFor(path string, fn func()) { task.Go(e.Tree.Owner(path), fn) }

// answerLater calls done with the result of ask, which runs in a goroutine of the peer
// actor; or with failed, if ask panics.
func answerLater[A any](e *nodeEnv, failed A, done func(A), ask func() A) {
	e.goFor(peerPath, func() {
		answer := failed
		defer func() { done(answer) }()
		answer = ask()
	})
}

package broker

import (
	"cmp"
	"context"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/faultpoint"
	"github.com/sluicehq/sluice/actors/supervise"
)

// loop is a supervised child of the broker whose work blocks, and so runs in goroutines.
// Each incarnation calls run, which builds its state from the applied metadata. A panic in
// run or in one of its tasks fails the actor, and the supervisor restarts it with backoff.
//
// Incarnations never overlap: one starts when all goroutines of the last have returned.
type loop struct {
	name string // below broker/
	run  func(*incarnation)
	wake bell // outlives incarnations, so that no wake-up is lost

	faults atomic.Pointer[faultpoint.Set]

	mu      sync.Mutex
	cancel  context.CancelFunc // ends all incarnations; nil before start
	current *incarnation
}

func newLoop(name string, run func(*incarnation)) *loop {
	return &loop{name: name, run: run, wake: newBell()}
}

// nudge makes the loop do another pass.
func (l *loop) nudge() { l.wake.ring() }

// every calls pass at once, then at each interval and after each nudge, until ctx ends.
func (l *loop) every(ctx context.Context, interval time.Duration, pass func()) {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for l.proceed(ctx) {
		pass()
		select {
		case <-l.wake:
		case <-tick.C:
		case <-ctx.Done():
		}
	}
}

// proceed waits while the loop is paused, and reports whether ctx is still alive.
func (l *loop) proceed(ctx context.Context) bool {
	if faults := l.faults.Load(); faults != nil {
		_ = faults.AwaitResume(ctx, "broker/"+l.name) // fails only with ctx
	}
	return ctx.Err() == nil
}

// start spawns the loop's actor under the broker.
func (l *loop) start(b *Broker) error {
	life, cancel := context.WithCancel(context.Background())
	l.mu.Lock()
	l.cancel = cancel
	l.faults.Store(b.env.Tree.Faults())
	l.mu.Unlock()
	props := b.env.Tree.Props(l.name, supervise.Default, func() actor.Actor { return &loopActor{loop: l, life: life} })
	if _, err := b.under.SpawnNamed(props.Configure(actor.WithReceiverMiddleware(l.cancelOnKill)), l.name); err != nil {
		return fmt.Errorf("start broker/%s: %w", l.name, err)
	}
	return nil
}

// stop cancels the loop and waits for its goroutines. The actor stops with the broker's.
func (l *loop) stop() {
	l.mu.Lock()
	if l.cancel != nil {
		l.cancel()
	}
	last := l.current
	l.mu.Unlock()
	if last != nil {
		last.tasks.Wait()
	}
}

// cancelOnKill ends the work when the actor is killed. The actor itself is told only
// when its backoff is over.
func (l *loop) cancelOnKill(next actor.ReceiverFunc) actor.ReceiverFunc {
	return func(ctx actor.ReceiverContext, envelope *actor.MessageEnvelope) {
		if _, killed := envelope.Message.(supervise.Kill); killed {
			l.mu.Lock()
			if l.current != nil {
				l.current.cancel()
			}
			l.mu.Unlock()
		}
		next(ctx, envelope)
	}
}

// launch starts the next incarnation; nil if the loop was stopped.
func (l *loop) launch(life context.Context, report func(crashed)) *incarnation {
	l.mu.Lock()
	defer l.mu.Unlock()
	if life.Err() != nil {
		return nil
	}
	in, previous := &incarnation{life: life, report: report}, l.current
	in.ctx, in.cancel = context.WithCancel(life)
	l.current = in
	in.Go(func() {
		if previous != nil {
			previous.tasks.Wait()
		}
		if in.ctx.Err() == nil {
			l.run(in)
		}
	})
	return in
}

// incarnation is one run of a loop, from a start or restart to the next.
type incarnation struct {
	ctx    context.Context // ends with the incarnation
	life   context.Context // ends only when the broker stops the loop
	cancel context.CancelFunc
	report func(crashed)
	tasks  sync.WaitGroup
}

// Go runs task as part of the incarnation. Only its own goroutines may call it.
func (in *incarnation) Go(task func()) {
	in.tasks.Go(func() {
		if failure := catch(task); failure != nil {
			in.cancel()
			in.report(crashed{in, failure})
		}
	})
}

// catch runs fn and returns its panic, if any.
func catch(fn func()) (failure *supervise.Failure) {
	defer func() {
		switch reason := recover().(type) {
		case nil:
		case *supervise.Failure:
			failure = reason
		default:
			failure = &supervise.Failure{Reason: reason, Stack: debug.Stack()}
		}
	}()
	fn()
	return nil
}

// parallel runs tasks concurrently and waits for them. A panic in one is raised in the caller.
func parallel(tasks []func()) {
	var wg sync.WaitGroup
	failures := make([]*supervise.Failure, len(tasks))
	for i, task := range tasks {
		wg.Go(func() { failures[i] = catch(task) })
	}
	wg.Wait()
	if failure := cmp.Or(failures...); failure != nil {
		panic(failure)
	}
}

// crashed reports a panic in a goroutine to the actor that is to fail with it.
type crashed struct {
	in      *incarnation // nil outside a loop
	failure *supervise.Failure
}

// loopActor ties one incarnation of a loop to its place in the supervision tree.
type loopActor struct {
	loop *loop
	life context.Context
	in   *incarnation
}

// Receive starts the incarnation, ends it, and fails with its panics.
func (a *loopActor) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		root, self := ctx.ActorSystem().Root, ctx.Self()
		a.in = a.loop.launch(a.life, func(c crashed) { root.Send(self, c) })
	case crashed:
		if m.in == a.in { // an earlier incarnation has been replaced already
			panic(m.failure)
		}
	case *actor.Restarting, *actor.Stopping:
		if a.in != nil {
			a.in.cancel()
		}
	}
}

// goFor runs a short task in a goroutine. If it panics, the actor at path fails.
func (b *Broker) goFor(path string, task func()) {
	go func() {
		if failure := catch(task); failure != nil {
			b.under.system.Root.Send(b.under.system.NewLocalPID(path), crashed{failure: failure})
		}
	}()
}

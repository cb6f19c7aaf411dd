package supervise

import (
	"context"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/internal/task"
)

// Incarnation is one run of an actor, from its start until it fails, restarts or stops.
// It owns the actor's timers and Work: once it has ended it has none, and takes no more.
// It is safe for concurrent use.
type Incarnation struct {
	tree   *Tree
	pid    *actor.PID
	meter  *meter
	ctx    context.Context
	cancel context.CancelFunc

	mu     sync.Mutex      // taken after Tree.mu
	timers map[*Timer]bool // those that are set
	work   map[*Work]bool  // that which is pending; meter.pending counts it
}

func newIncarnation(t *Tree, pid *actor.PID, m *meter) *Incarnation {
	in := &Incarnation{tree: t, pid: pid, meter: m, timers: map[*Timer]bool{}, work: map[*Work]bool{}}
	in.ctx, in.cancel = context.WithCancel(context.Background())
	return in
}

// IncarnationOf returns the incarnation that receives the message of ctx. The actor must have
// been spawned with Tree.Props.
func IncarnationOf(ctx actor.Context) *Incarnation { return ctx.Actor().(*guarded).incarnation }

// Context ends with the incarnation. A failed actor itself is told only after its backoff,
// and a FAILED one never.
func (in *Incarnation) Context() context.Context { return in.ctx }

func (in *Incarnation) end() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.cancel()
	for t := range in.timers {
		t.timer.Stop()
	}
	clear(in.timers)
	in.meter.pending.Add(-int64(len(in.work)))
	clear(in.work)
}

// Timer is a time.Timer that ends with its incarnation.
type Timer struct {
	owner *Incarnation
	timer *time.Timer
}

// timerMessage is dropped if it is still in the mailbox when its incarnation ends. Otherwise an
// actor that sets a timer at its start and at each tick would gain one with each restart.
type timerMessage struct {
	to  *Incarnation
	msg any
}

// After sends msg to this incarnation after d. No later one receives it.
func (in *Incarnation) After(d time.Duration, msg any) *Timer {
	return in.AfterFunc(d, func() { in.tree.system.Root.Send(in.pid, timerMessage{in, msg}) })
}

// AfterFunc calls fn after d, unless the incarnation has ended. It is for actors with an inbox.
func (in *Incarnation) AfterFunc(d time.Duration, fn func()) *Timer {
	in.mu.Lock()
	defer in.mu.Unlock()
	t := &Timer{owner: in}
	t.timer = time.AfterFunc(d, task.Guard(in.tree.Owner(in.pid.Id), func() {
		t.forget()
		if in.ctx.Err() == nil {
			fn()
		}
	}))
	t.register()
	return t
}

// Reset sets the timer to d from now, also if it has fired.
func (t *Timer) Reset(d time.Duration) {
	t.owner.mu.Lock()
	defer t.owner.mu.Unlock()
	t.timer.Reset(d)
	t.register()
}

// Stop keeps the timer from firing. A nil Timer is stopped already.
func (t *Timer) Stop() {
	if t != nil {
		t.timer.Stop()
		t.forget()
	}
}

// register hands a timer that was just set to its owner, whose lock is held.
func (t *Timer) register() {
	if t.owner.ctx.Err() != nil {
		t.timer.Stop()
		return
	}
	t.owner.timers[t] = true
}

func (t *Timer) forget() {
	t.owner.mu.Lock()
	defer t.owner.mu.Unlock()
	delete(t.owner.timers, t)
}

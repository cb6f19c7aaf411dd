// Package supervise is what becomes of an actor that panics: it is started
// anew, later and later, and after too many times in a row it is left FAILED
// for everybody to see. It builds the Props of every actor of ours, keeps the
// stack of a panic, and knows the state of every part of a node.
//
// Its names are exported for sluice's other folders. Only those in docs/reference/go-names.txt are promised.
package supervise

import (
	"math/rand/v2"
	"runtime/debug"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
)

// Policy says when a failed actor runs again.
type Policy struct {
	Min, Max time.Duration // first and longest wait; each is twice the one before
	GiveUp   int           // failures in a row before it stays FAILED; 0 is never
	Calm     time.Duration // a run this long ends the row
}

// Default is the policy of the parts of an agent. With it a part that panics at
// every start is left alone after about ten minutes.
var Default = Policy{Min: 100 * time.Millisecond, Max: 30 * time.Second, GiveUp: 30, Calm: time.Minute}

// Wait is how long to wait after the nth failure in a row, counted from 1,
// with up to a fifth more so that parts which failed together do not come back
// together.
func (p Policy) Wait(n int) time.Duration {
	d := backoff.Policy{Min: p.Min, Max: p.Max}.Delay(n - 1)
	return d + rand.N(d/5+1)
}

// Failure is what an actor of ours panics with: the reason and where it was.
type Failure = task.Failure

// Kill makes the actor that receives it fail, on purpose. For faults from outside.
type Kill struct{ Why string }

// Restart makes the actor that receives it start anew at once.
// It is no failure and does not count as one.
type Restart struct{}

// restartWanted is the panic of an actor that was asked to start anew.
type restartWanted struct{}

// Props builds the props of an actor of ours. kind is what its part of the
// tree is called ("source", "channel", …), policy what happens to its children.
func (t *Tree) Props(kind string, policy Policy, produce func() actor.Actor) *actor.Props {
	meter := new(meter)
	return actor.PropsFromProducer(
		func() actor.Actor { return &guarded{inner: produce(), tree: t, kind: kind, meter: meter} },
		actor.WithSupervisor(&strategy{tree: t, policy: policy}),
		actor.WithMailbox(newMailbox(meter)),
		actor.WithDispatcher(t.dispatcher),
	)
}

// guarded is an actor whose panics keep their stack and whose life the tree knows.
type guarded struct {
	inner actor.Actor
	tree  *Tree
	kind  string
	meter *meter
	// incarnation is set by Started, which is the first message.
	incarnation *Incarnation
	// unstarted: the actor was kept down, and inner has not had its Started.
	unstarted bool
}

// Receive passes every message on to the inner actor.
func (g *guarded) Receive(ctx actor.Context) {
	defer g.meter.worked(time.Now())
	defer g.keepStack()
	if g.unstarted {
		g.unstarted = false
		g.inner.Receive(withMessage{ctx, &actor.Started{}})
	}
	switch m := ctx.Message().(type) {
	case *actor.Started:
		g.meter.lives.Add(1)
		g.incarnation = newIncarnation(g.tree, ctx.Self(), g.meter)
		if g.unstarted = g.tree.started(g.incarnation, g.kind, g.meter); g.unstarted {
			return
		}
	case revived:
		return
	case timerMessage:
		if m.to == g.incarnation && m.to.ctx.Err() == nil {
			g.inner.Receive(withMessage{ctx, m.msg})
		}
		return
	case *actor.Restarting, *actor.Stopping:
		defer g.incarnation.end()
	case *actor.Stopped:
		g.inner.Receive(ctx)
		g.tree.stopped(ctx.Self())
		return
	case Kill:
		panic(&Failure{Reason: m.Why}) // no stack: it would show only this line
	case crashed:
		if m.incarnation == g.meter.lives.Load() {
			panic(m.failure)
		}
		task.Logged(g.tree.log, ctx.Self().Id)(m.failure) // it has restarted since
		return
	case Restart:
		panic(restartWanted{})
	}
	g.inner.Receive(ctx)
}

// withMessage delivers msg in place of the context's message.
type withMessage struct {
	actor.Context
	msg any
}

func (c withMessage) Message() any { return c.msg }

func (g *guarded) keepStack() {
	r := recover()
	if r == nil {
		return
	}
	g.incarnation.end()
	g.meter.took() // the mailbox does not say so of a message that panics
	switch r.(type) {
	case *Failure, restartWanted:
		panic(r)
	default:
		panic(&Failure{Reason: r, Stack: debug.Stack()})
	}
}

// strategy restarts a failed child alone.
type strategy struct {
	tree   *Tree
	policy Policy
}

// HandleFailure is called by the parent of the actor that failed.
func (s *strategy) HandleFailure(_ *actor.ActorSystem, parent actor.Supervisor, child *actor.PID,
	_ *actor.RestartStatistics, reason, _ any) {
	if f, ok := reason.(temporaryFailure); ok {
		s.tree.failedTemporary(child, f.reason)
		parent.StopChildren(child)
		return
	}
	again := sync.OnceFunc(func() { parent.RestartChildren(child) }) // by the timer, or before by Restart
	if _, wanted := reason.(restartWanted); wanted {
		again()
		return
	}
	s.tree.failed(child, s.policy, reason, again)
}

// Guardian is what becomes of actors that have no parent.
func (t *Tree) Guardian() actor.SupervisorStrategy { return &strategy{tree: t, policy: Default} }

package supervise

import (
	"errors"
	"fmt"
	"maps"
	"runtime/debug"
	"slices"
	"strconv"
	"time"

	"github.com/asynkron/protoactor-go/actor"
)

// ErrStopped is why a temporary actor ended if it did not panic: its owner or
// its parent stopped it, or an operator killed or restarted it.
var ErrStopped = errors.New("actor stopped")

// TemporaryActor serves one client and is never restarted: the client
// reconnects and gets a new one.
type TemporaryActor interface {
	actor.Actor
	// Ended is called once, after the last Receive. reason is a *Failure after a
	// panic, and otherwise wraps ErrStopped.
	Ended(reason error)
	// Undelivered is called, after Ended, for each message that Receive did not
	// get, so that every request is answered and its memory freed.
	Undelivered(msg any)
	// Client describes the client. It is called from other goroutines.
	Client() Client
}

// Client describes the client that a temporary actor serves.
type Client struct {
	ID         string // chosen by the client: escape it before printing
	Peer       string
	Topics     []string // sorted
	MoreTopics bool     // Topics is incomplete

	Requests, Records, Bytes                            int64
	RequestsPerSecond, RecordsPerSecond, BytesPerSecond float64
}

// Temporary is the handle of a TemporaryActor. Its methods are safe for
// concurrent use.
type Temporary struct {
	tree    *Tree
	number  uint64
	meter   meter
	mailbox mailbox

	kind   string
	inner  TemporaryActor
	reason error // why it ends; only the mailbox's goroutine touches it
}

// NewTemporary returns a handle. Spawn it once, with its Props.
func (t *Tree) NewTemporary() *Temporary {
	c := &Temporary{tree: t, number: t.temporaries.Add(1), reason: ErrStopped}
	c.mailbox.meter, c.mailbox.work = &c.meter, c.mailbox.receive
	c.meter.mailbox = &c.mailbox
	return c
}

// Name is a number that no other temporary actor of the tree has or will have.
func (c *Temporary) Name() string { return strconv.FormatUint(c.number, 10) }

// Props returns the props that run a as an actor of the given kind.
func (c *Temporary) Props(kind string, a TemporaryActor) *actor.Props {
	c.kind, c.inner = kind, a
	return actor.PropsFromFunc(c.receive, actor.WithDispatcher(c.tree.dispatcher), actor.WithMailbox(func() actor.Mailbox { return &c.mailbox }))
}

// Send delivers msg exactly once, to Receive or to Undelivered. An idle actor
// handles it on the caller's goroutine, which saves a goroutine switch per
// request; so the caller must hold no lock that handling msg needs.
func (c *Temporary) Send(msg any) { c.mailbox.deliverOrPost(msg) }

// Stop ends the actor after the messages that were sent before.
func (c *Temporary) Stop() { c.mailbox.PostUserMessage(&actor.PoisonPill{}) }

func (c *Temporary) receive(ctx actor.Context) {
	defer c.meter.worked(time.Now())
	defer c.escalate()
	switch m := ctx.Message().(type) {
	case *actor.Started:
		c.tree.startedTemporary(ctx.Self(), c)
	case *actor.Stopped:
		c.mailbox.undelivered = c.undelivered
		c.cleanUp(func() { c.inner.Ended(c.reason) })
		c.tree.stopped(ctx.Self())
	case Kill:
		panic(temporaryFailure{fmt.Errorf("%w: %s", ErrStopped, m.Why)})
	case Restart:
		panic(temporaryFailure{fmt.Errorf("%w: restart requested", ErrStopped)})
	case *actor.Stopping:
	default:
		c.inner.Receive(ctx)
	}
}

// temporaryFailure tells the supervisor to stop the actor, not to restart it.
type temporaryFailure struct{ reason error }

func (c *Temporary) escalate() {
	r := recover()
	if r == nil {
		return
	}
	c.meter.took() // the mailbox does not count a message that panics
	f, ok := r.(temporaryFailure)
	if !ok {
		f.reason = &Failure{Reason: r, Stack: debug.Stack()}
	}
	c.reason = f.reason
	panic(f)
}

func (c *Temporary) undelivered(msg any) {
	c.cleanUp(func() { c.inner.Undelivered(actor.UnwrapEnvelopeMessage(msg)) })
}

// cleanUp contains a panic in fn: a child that never finishes stopping would keep
// its parent from stopping.
func (c *Temporary) cleanUp(fn func()) {
	defer func() {
		if r := recover(); r != nil {
			c.tree.log.Error("client actor panicked while stopping", "kind", c.kind, "panic", r, "stack", string(debug.Stack()))
		}
	}()
	fn()
}

func (t *Tree) startedTemporary(pid *actor.PID, c *Temporary) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.parts[pid.Id] = &part{
		Part: Part{Path: pid.Id, Kind: c.kind, State: Running, Since: time.Now()},
		pid:  pid, meter: &c.meter, gone: make(chan struct{}), client: c.inner.Client,
	}
	t.holdMailbox(t.parts[pid.Id])
}

func (t *Tree) failedTemporary(pid *actor.PID, reason error) {
	if f, ok := errors.AsType[*Failure](reason); ok {
		// The client's next connection is its restart; alerts watch that counter.
		t.mu.Lock()
		if p := t.parts[pid.Id]; p != nil {
			p.Restarts++
		}
		t.mu.Unlock()
		t.log.Error("client actor panicked; closing its connection", "actor", pid.Id, "panic", f.Reason, "stack", string(f.Stack))
		return
	}
	t.log.Warn("stopping client actor and closing its connection", "actor", pid.Id, "reason", reason)
}

// Snapshot is Parts("") plus, per kind, the summed Restarts, Messages and Busy of the
// actors that have ended. With those, totals by kind never decrease.
func (t *Tree) Snapshot() (live, ended []Part) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.list(""), slices.Collect(maps.Values(t.ended))
}

package supervise

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/internal/faultpoint"
	"github.com/sluicehq/sluice/internal/task"
)

// State is how a part is.
type State string

// The states of a part.
const (
	Running State = "RUNNING"
	Backoff State = "BACKOFF" // failed, or the world did; runs again by itself
	Failed  State = "FAILED"  // failed too often; waits for somebody to restart it
	Done    State = "DONE"    // a source that has no more to read
)

// ErrNoPart says that no actor has the path given.
var ErrNoPart = errors.New("no such actor")

// Part is one actor of a node as others see it.
type Part struct {
	Path     string    `json:"path"`
	Kind     string    `json:"kind"`
	State    State     `json:"state"`
	Since    time.Time `json:"since"`            // of this state
	Restarts int       `json:"restarts"`         // in all
	Reason   string    `json:"reason,omitempty"` // of the last failure
	Remark   string    `json:"remark,omitempty"` // what is not as it should be though the part runs
	FailedAt time.Time `json:"failed_at,omitzero"`
	Stack    string    `json:"stack,omitempty"` // of the last failure, if that has one
	RetryAt  time.Time `json:"retry_at,omitzero"`
	Mailbox  int64     `json:"mailbox"` // messages waiting
	Messages int64     `json:"messages"`
	// Busy is how long the actor has worked on its messages.
	Busy time.Duration `json:"busy"`
	// Client is set for a temporary actor.
	Client *Client `json:"-"`
}

// Tree knows every actor of a node. It is safe for all goroutines.
type Tree struct {
	system *actor.ActorSystem
	log    *slog.Logger
	mu     sync.Mutex
	parts  map[string]*part
	ended  map[string]Part          // by kind; see Snapshot
	runs   map[chan struct{}]string // their actors' paths; see BeginRun

	dispatcher *dispatcher

	temporaries atomic.Uint64 // how many there have been
	checked     atomic.Bool   // Check was called since Monitor last looked

	faults    *faultpoint.Set      // nil unless EnableFaults was called
	downUntil map[string]time.Time // by path; see KeepDown
}

type part struct {
	Part
	pid     *actor.PID
	meter   *meter
	row     int       // failures in a row
	started time.Time // of this run
	gone    chan struct{}
	down    bool          // see KeepDown
	client  func() Client // of a temporary actor
	health  actorHealth

	incarnation *Incarnation // the latest; nil for a temporary actor

	// Of a part that has failed:
	policy Policy
	again  func()      // starts it anew, once; nil when it runs
	retry  *time.Timer // calls again; nil when it was given up
}

// NewTree returns the tree of a system.
func NewTree(system *actor.ActorSystem, log *slog.Logger) *Tree {
	return &Tree{
		system: system, log: log, dispatcher: newDispatcher(),
		parts: map[string]*part{}, ended: map[string]Part{}, runs: map[chan struct{}]string{},
	}
}

// System is the actor system whose parts the tree knows.
func (t *Tree) System() *actor.ActorSystem { return t.system }

func (t *Tree) started(in *Incarnation, kind string, m *meter) (down bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now, pid := time.Now(), in.pid
	p := t.parts[pid.Id]
	if p == nil {
		p = &part{Part: Part{Path: pid.Id, Kind: kind}, gone: make(chan struct{})}
		t.parts[pid.Id] = p
	} else {
		p.Restarts++
	}
	p.stopRetry()
	p.incarnation = in
	p.pid, p.meter, p.started, p.again = pid, m, now, nil
	p.State, p.Since, p.RetryAt = Running, now, time.Time{}
	return t.applyFaults(p)
}

func (t *Tree) stopped(pid *actor.PID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.parts[pid.Id]; p != nil {
		t.remove(p)
	}
}

// remove forgets p and adds its counts to those of its kind; t.mu is held.
func (t *Tree) remove(p *part) {
	sum := t.ended[p.Kind]
	sum.Kind = p.Kind
	sum.Restarts += p.Restarts
	sum.Messages += p.meter.received.Load()
	sum.Busy += time.Duration(p.meter.busy.Load())
	t.ended[p.Kind] = sum
	p.stopRetry() // it would restart the next actor at this path
	close(p.gone)
	delete(t.parts, p.Path)
}

func (p *part) stopRetry() {
	if p.retry != nil {
		p.retry.Stop()
	}
}

// AwaitGone returns when no actor has the path any more, or ctx ends.
func (t *Tree) AwaitGone(ctx context.Context, path string) error {
	p, err := t.find(path)
	if err != nil {
		return nil
	}
	if err := task.Wait(ctx, p.gone); err != nil {
		return fmt.Errorf("stop %s: %w", path, err)
	}
	return nil
}

// failed notes a panic, and calls again after a time unless the part is given up.
func (t *Tree) failed(pid *actor.PID, policy Policy, reason any, again func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.parts[pid.Id]
	if p == nil { // failed before it had started
		time.AfterFunc(policy.Min, again)
		return
	}
	if time.Since(p.started) >= policy.Calm {
		p.row = 0
	}
	p.policy, p.again = policy, again
	t.count(p, reason)
}

// count has p wait for what one more failure asks for; t.mu is held.
func (t *Tree) count(p *part, reason any) {
	now := time.Now()
	p.row++
	p.health.failed(now)
	p.FailedAt, p.Reason, p.Stack = now, fmt.Sprint(reason), ""
	if f, ok := reason.(*Failure); ok {
		p.Stack = string(f.Stack)
	}
	if p.policy.GiveUp > 0 && p.row >= p.policy.GiveUp {
		p.State, p.Since, p.RetryAt, p.retry = Failed, now, time.Time{}, nil
		t.log.Error("actor failed too often and stays stopped; fix the cause, then restart the node", "actor", p.Path, "failures", p.row, "reason", p.Reason, "stack", p.Stack)
		return
	}
	wait := p.policy.Wait(p.row)
	p.State, p.Since, p.RetryAt, p.retry = Backoff, now, now.Add(wait), time.AfterFunc(wait, p.again)
	t.log.Error("actor failed; restarting with backoff", "actor", p.Path, "reason", p.Reason, "retry", wait, "stack", p.Stack)
}

// While is ctx for as long as the actor at path lives: what it was asked and has
// not answered when it stops, it never answers. cancel must be called.
func (t *Tree) While(ctx context.Context, path string) (alive context.Context, cancel context.CancelFunc) {
	p, err := t.find(path)
	if err != nil {
		return context.WithCancel(ctx)
	}
	alive, end := context.WithCancelCause(ctx)
	task.Go(t.Owner(path), func() {
		select {
		case <-p.gone:
			end(fmt.Errorf("%w: %s has stopped", ErrNoPart, path))
		case <-alive.Done():
		}
	})
	return alive, func() { end(context.Canceled) }
}

// Note tells that the part at pid waits for the world (Backoff), runs again
// (Running), has nothing more to do (Done) or cannot go on (Failed), and why.
func (t *Tree) Note(pid *actor.PID, state State, reason string, retry time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.parts[pid.Id]
	if p == nil || p.isDown() { // a goroutine of a failed actor must not hide the failure
		return
	}
	now := time.Now()
	if p.State != state {
		p.State, p.Since = state, now
	}
	p.RetryAt = time.Time{}
	switch state {
	case Backoff:
		p.Reason, p.FailedAt, p.RetryAt, p.Stack = reason, now, now.Add(retry), ""
	case Failed:
		p.Reason, p.FailedAt, p.Stack = reason, now, ""
	}
}

// Remark tells what is not as it should be with the part at pid, though it runs.
func (t *Tree) Remark(pid *actor.PID, what string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.parts[pid.Id]; p != nil {
		p.Remark = what
	}
}

// Parts lists all parts, or those at and below path, by path.
func (t *Tree) Parts(path string) []Part {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.list(path)
}

// list is Parts; t.mu is held.
func (t *Tree) list(path string) []Part {
	var list []Part
	for id, p := range t.parts {
		if path == "" || id == path || strings.HasPrefix(id, path+"/") {
			view := p.Part
			view.Mailbox, view.Messages = p.meter.waiting.Load(), p.meter.received.Load()
			view.Busy = time.Duration(p.meter.busy.Load())
			if p.client != nil {
				view.Client = new(p.client())
			}
			if t.faults.Paused(id) {
				view.Remark = PausedWarning
			}
			list = append(list, view)
		}
	}
	slices.SortFunc(list, func(a, b Part) int { return strings.Compare(a.Path, b.Path) })
	return list
}

// Get is the part at path.
func (t *Tree) Get(path string) (Part, error) {
	if parts := t.Parts(path); len(parts) > 0 && parts[0].Path == path {
		return parts[0], nil
	}
	return Part{}, fmt.Errorf("%w: %s", ErrNoPart, path)
}

// Kill makes the actor at path fail with the reason why. One that waits after a failure
// waits anew, as after the next.
func (t *Tree) Kill(path, why string) error {
	p, err := t.find(path)
	if err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case p.again != nil && p.retry == nil:
		return fmt.Errorf("%s is FAILED and not running; use sluice actor restart", path)
	case p.again != nil && p.retry.Stop():
		t.count(p, why)
	default: // it runs, or is about to
		t.system.Root.Send(p.pid, Kill{Why: why})
	}
	return nil
}

// Restart starts the actor at path anew, also one that waits after a failure or was
// given up.
func (t *Tree) Restart(path string) error {
	p, err := t.find(path)
	if err != nil {
		return err
	}
	t.mu.Lock()
	again := p.again
	p.row = 0
	t.mu.Unlock()
	if again != nil {
		again()
		return nil
	}
	t.system.Root.Send(p.pid, Restart{})
	return nil
}

func (t *Tree) find(path string) (*part, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.parts[path]; p != nil {
		return p, nil
	}
	return nil, fmt.Errorf("%w: %s", ErrNoPart, path)
}

// meter counts what goes through a mailbox.
type meter struct {
	waiting, received, busy atomic.Int64
	pending                 atomic.Int64 // Work
	lives                   atomic.Int64 // incarnations
	mailbox                 *mailbox
}

func (m *meter) worked(since time.Time) { m.busy.Add(int64(time.Since(since))) }

// took notes that a message was received.
func (m *meter) took() {
	m.waiting.Add(-1)
	m.received.Add(1)
}

package faults

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/chaos"
	"github.com/sluicehq/sluice/internal/faultpoint"
	"github.com/sluicehq/sluice/internal/task"
)

// ErrNotAllowed is a node that runs without --allow-chaos.
var ErrNotAllowed = errors.New("chaos is not allowed")

// stopGrace lets a node answer and audit the request that kills or pauses it.
const stopGrace = 100 * time.Millisecond

// Process kills and pauses the node's process; see package process.
type Process interface {
	WakeSocket() string
	Check(chaos.Kind) error
	Stop(context.Context, chaos.Active) error
}

// Node is one node's part in the faults of its cluster.
type Node struct {
	// Records is set before the node is used; nil if it has no store.
	Records *Records

	registry *Registry
	allowed  bool

	mu      sync.Mutex
	process Process // nil if the node does not own its process
	// stopped has the faults of killed and paused nodes, by node. Every node keeps them,
	// because those that they concern cannot report them.
	stopped map[string]*entry
}

// NewNode returns a node that refuses all faults unless allowed is set.
func NewNode(r *Registry, allowed bool) *Node {
	return &Node{registry: r, allowed: allowed, stopped: map[string]*entry{}}
}

// OwnProcess makes kill-node and pause-node available.
func (n *Node) OwnProcess(p Process) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.process = p
}

// Readiness is a node's answer to Check.
type Readiness struct {
	WakeSocket string `json:"wakeSocket,omitempty"`
}

// Check reports whether the node would refuse a fault, as far as it can tell without starting it.
func (n *Node) Check(f chaos.Fault) (Readiness, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.check(f)
}

func (n *Node) check(f chaos.Fault) (Readiness, error) {
	name := n.registry.node
	switch own := n.stopped[name]; {
	case !n.allowed:
		return Readiness{}, n.notAllowed()
	case !f.Kind.StopsNode():
		return Readiness{}, nil
	case n.registry.closed.Load(): // a kill would cut the drain short, and start the node again
		return Readiness{}, n.registry.errStopping()
	case n.process == nil:
		return Readiness{}, fmt.Errorf("%w: node %s shares its process with the program that embeds it; %s needs sluice serve, sluice agent or Options.Standalone", ErrInvalid, name, f.Kind)
	case own != nil:
		return Readiness{}, fmt.Errorf("%w: %s is still active; end it with sluice chaos heal %s", ErrConflict, own.active.Summary, own.active.ID)
	}
	if err := n.process.Check(f.Kind); err != nil {
		return Readiness{}, fmt.Errorf("%w: %s on %s: %w", ErrInvalid, f.Kind, name, err)
	}
	return Readiness{WakeSocket: n.process.WakeSocket()}, nil
}

// Copy reports what the node holds of a record. It changes nothing, so it needs no --allow-chaos.
func (n *Node) Copy(want chaos.Record) (Copy, error) {
	if n.Records == nil {
		return Copy{}, fmt.Errorf("%w: node %s stores no records", ErrInvalid, n.registry.node)
	}
	c, _ := n.Records.find(want)
	return c, nil
}

func (n *Node) notAllowed() error {
	return fmt.Errorf("%w: node %s was started without --allow-chaos; restart it with that flag", ErrNotAllowed, n.registry.node)
}

// Inject starts a fault that Cluster has planned. Of a kill-node or pause-node for other
// nodes it only takes note.
func (n *Node) Inject(a chaos.Active) (struct{}, error) {
	if err := a.Fault.Validate(); err != nil {
		return struct{}{}, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if a.Fault.Kind.StopsNode() {
		return struct{}{}, n.stop(a)
	}
	_, err := n.Check(a.Fault)
	if err == nil {
		_, err = n.registry.Inject(a.ID, a.Fault)
	}
	return struct{}{}, err
}

func (n *Node) stop(a chaos.Active) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if slices.Contains(a.Nodes, n.registry.node) {
		if _, err := n.check(a.Fault); err != nil {
			return err
		}
	}
	for _, name := range a.Nodes {
		e := &entry{active: onNodes(a, name), ends: time.Now().Add(stopGrace + time.Duration(a.Fault.For))}
		n.stopped[name] = e
		if name == n.registry.node {
			var ctx context.Context
			ctx, e.heal = context.WithCancel(context.Background())
			process := n.process
			task.Go(task.Logged(n.registry.log, "fault "+a.ID), func() { n.stopProcess(ctx, process, e) })
		}
	}
	return nil
}

func (n *Node) stopProcess(ctx context.Context, p Process, e *entry) {
	defer e.heal()
	a, log := e.active, n.registry.log
	log.Warn("fault injected", "id", a.ID, "fault", a.Summary, "for", a.Fault.For.String())
	reason := "healed"
	if backoff.Sleep(ctx, stopGrace) {
		if n.registry.closed.Load() {
			reason = "node is stopping"
		} else if err := p.Stop(ctx, a); err != nil {
			log.Error("cannot inject the fault", "id", a.ID, "fault", a.Summary, "err", err)
			reason = "failed"
		} else if time.Now().After(e.ends) {
			reason = "expired"
		}
	}
	log.Info("fault ended", "id", a.ID, "fault", a.Summary, "reason", reason)
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.stopped[n.registry.node] == e {
		delete(n.stopped, n.registry.node)
	}
}

// Report is what one node knows. Each fault in it names a single node.
type Report struct {
	// Own are the node's own faults. In the answer to Heal they are those that it ended.
	Own []chaos.Active `json:"own"`
	// Others have killed or paused another node, which may be back already.
	Others []chaos.Active `json:"others"`
}

// List returns the active faults.
func (n *Node) List(struct{}) (Report, error) {
	report := Report{Own: n.registry.List()}
	n.mu.Lock()
	defer n.mu.Unlock()
	if own := n.stopped[n.registry.node]; own != nil {
		report.Own = append(report.Own, own.snapshot())
	}
	report.Others = n.others()
	return report, nil
}

func (n *Node) others() (list []chaos.Active) {
	for name, e := range n.stopped {
		if name != n.registry.node && time.Now().Before(e.ends) {
			list = append(list, e.snapshot())
		}
	}
	return list
}

// Healing asks a node to heal its faults.
type Healing struct {
	ID string `json:"id,omitempty"` // "" is all
	// Back are nodes that are no longer killed or paused.
	Back []string `json:"back,omitempty"`
}

// Heal ends the node's own faults.
func (n *Node) Heal(h Healing) (Report, error) {
	report := Report{Own: n.registry.Heal(h.ID)}
	n.mu.Lock()
	defer n.mu.Unlock()
	for name, e := range n.stopped {
		switch own := name == n.registry.node; {
		case h.ID != "" && h.ID != e.active.ID:
		case own:
			e.heal()
			report.Own = append(report.Own, e.snapshot())
			delete(n.stopped, name)
		case slices.Contains(h.Back, name):
			delete(n.stopped, name)
		}
	}
	report.Others = n.others()
	return report, nil
}

// onNodes is a restricted to some of its nodes.
func onNodes(a chaos.Active, nodes ...string) chaos.Active {
	sockets := a.WakeSockets
	a.Nodes, a.WakeSockets = nodes, map[string]string{}
	for _, name := range nodes {
		if socket := sockets[name]; socket != "" {
			a.WakeSockets[name] = socket
		}
	}
	return a
}

// Actors injects faults into the actors of a tree on which EnableFaults was called.
type Actors struct {
	Tree *supervise.Tree
	// HasSink reports whether an agent on this node has the sink. The members of a sink
	// group are not in the tree.
	HasSink func(agent, sink string) bool
	// BeforeSuspend is called just before the actor at path stops answering.
	BeforeSuspend func(path string)
}

// Kill is the Injector of kill-actor.
func (a Actors) Kill(f chaos.Fault) (heal func(), err error) {
	if a.Tree.Faults().Paused(f.Actor) {
		if _, err := a.Tree.Get(f.Actor); err == nil {
			return nil, fmt.Errorf("%w: %s is paused and cannot be killed; end the pause with sluice chaos heal", ErrConflict, f.Actor)
		}
	}
	a.BeforeSuspend(f.Actor)
	heal, err = a.Tree.KeepDown(f.Actor, time.Now().Add(time.Duration(f.For)))
	return heal, targetError(f, err)
}

// Pause is the Injector of pause-actor.
func (a Actors) Pause(f chaos.Fault) (heal func(), err error) {
	a.BeforeSuspend(f.Actor)
	heal, err = a.Tree.Pause(f.Actor)
	return heal, targetError(f, err)
}

// FailSink is the Injector of fail-sink.
func (a Actors) FailSink(f chaos.Fault) (heal func(), err error) {
	path := strings.SplitN(f.Actor, "/", 4)
	if len(path) != 4 || path[0] != "agent" || path[2] != "sink" {
		return nil, fmt.Errorf("%w: %s is not a sink; name a sink or sink group as agent/AGENT/sink/NAME", ErrInvalid, f.Actor)
	}
	if _, err := a.Tree.Get(f.Actor); err != nil && !a.HasSink(path[1], path[3]) {
		return nil, targetError(f, err)
	}
	return a.Tree.Faults().FailSink(f.Actor, f.Percent/100), nil
}

func targetError(f chaos.Fault, err error) error {
	if errors.Is(err, supervise.ErrNoPart) {
		return fmt.Errorf("%w: %s", ErrNoTarget, f.Actor)
	}
	return err
}

// Clock shifts a node's wall time.
//
// Expiry ignores a forward shift, so that is always safe. What is stamped during a backward
// shift looks older once the fault is healed, so that is refused where retention would
// then delete it before half of its time.
type Clock struct {
	Points *faultpoint.Set
	// Retention returns the shortest time for which the cluster keeps something, and
	// names that setting. It is 0 if nothing expires.
	Retention func() (shortest time.Duration, setting string)
}

// Shift is the Injector of shift-clock.
func (c Clock) Shift(f chaos.Fault) (heal func(), err error) {
	offset := time.Duration(f.Offset)
	if shortest, setting := c.Retention(); shortest > 0 && -offset > shortest/2 {
		return nil, fmt.Errorf("%w: %s is %v, so what is written while the clock is %v behind would be deleted early; shift back by at most %v, or raise that setting",
			ErrInvalid, setting, chaos.Duration(shortest), -f.Offset, chaos.Duration(shortest/2))
	}
	c.Points.ShiftClock(offset)
	return func() { c.Points.ShiftClock(0) }, nil
}

package harness

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/chaos"
	"github.com/sluicehq/sluice/internal/faultpoint"
	"github.com/sluicehq/sluice/topologies"
)

const (
	// injectMax is how long a fault waits for a node that can take it, such as one that restarts.
	injectMax = 30 * time.Second
	// refusalsMax is how often a topology that is up may refuse it.
	refusalsMax = 40
)

// Injected is a fault as it happened.
type Injected struct {
	// Start and End are when it began and healed. A killed node is started again at End.
	Start, End time.Time
	// Fault is what the nodes have injected, with the targets that they chose. Kills and pauses
	// of nodes have none.
	Fault chaos.Fault
	// Before is what its nodes last said before a kill; other faults have none.
	Before State
}

// Inject runs one fault until it has healed. If ctx ends first, Close ends the fault.
func (h *Harness) Inject(ctx context.Context, f chaos.Fault) (Injected, error) {
	if f.Kind.StopsNode() {
		return h.stopNodes(ctx, f)
	}
	if f.Kind == chaos.KillActor || f.Kind == chaos.PauseActor {
		f.Actor = h.actorOf(f.Actor)
	}
	group, ctx := errgroup.WithContext(ctx)
	for _, sink := range h.Sinks {
		if f.Kind != chaos.FailSink || f.Actor != faultpoint.SinkPath(sink.Agent, sink.Name) {
			continue
		}
		for _, name := range sink.Instances { // they share the destination that fails
			further := f
			further.Actor = faultpoint.SinkPath(sink.Agent, name)
			group.Go(func() error {
				_, err := h.injectOnNodes(ctx, further)
				return err
			})
		}
	}
	var done Injected
	group.Go(func() (err error) {
		done, err = h.injectOnNodes(ctx, f)
		return err
	})
	err := group.Wait()
	return done, err
}

// injectOnNodes runs a fault that the nodes inject and heal themselves.
func (h *Harness) injectOnNodes(ctx context.Context, f chaos.Fault) (Injected, error) {
	var done Injected
	var active chaos.Active
	var refusal error
	refusals := 0
	_, _, err := h.Wait(ctx, injectMax, func(s *State) bool {
		if f.Kind == chaos.KillActor {
			done.Before = *s
		}
		done.Start = time.Now()
		if active, refusal = h.askFor(ctx, f, s); refusal != nil && s.Up() {
			refusals++
		}
		return refusal == nil || refusals == refusalsMax
	})
	if err != nil {
		return done, err
	}
	if refusal != nil {
		return done, refusal
	}
	backoff.Sleep(ctx, time.Duration(f.For))
	err = ctx.Err()
	if r := active.Fault.Record; r != nil && !f.AcceptLoss {
		err = h.topics.reread(ctx, *r)
	}
	done.End, done.Fault = time.Now(), active.Fault
	return done, err
}

// actorOf replaces the path of a sink in a group by that of the group, whose actor runs it.
func (h *Harness) actorOf(path string) string {
	for _, a := range h.Original.Agents {
		prefix := "agent/" + a.Name + "/sink/"
		sink, ok := strings.CutPrefix(path, prefix)
		for _, g := range a.Groups {
			if !ok || !slices.Contains(g.Sinks, sink) {
				continue
			}
			if !slices.Contains(g.Sinks, g.Name) && slices.ContainsFunc(a.Sinks, func(c topologies.Component) bool { return c.Name == g.Name }) {
				return prefix + g.Name + ".group"
			}
			return prefix + g.Name
		}
	}
	return path
}

// askFor sends f to a node that answers: to one of its targets if possible, because a
// partition may keep the others from reaching it.
func (h *Harness) askFor(ctx context.Context, f chaos.Fault, s *State) (chaos.Active, error) {
	if len(s.Nodes) == 0 {
		return chaos.Active{}, errors.New("no node answers")
	}
	name := s.Nodes[0].Node
	for _, n := range s.Nodes {
		if slices.Contains(f.Nodes, n.Node) {
			name = n.Node
		}
	}
	return h.nodes[slices.Index(h.NodeNames(), name)].client.InjectFault(ctx, f)
}

// stopNodes kills or pauses nodes with real signals.
func (h *Harness) stopNodes(ctx context.Context, f chaos.Fault) (done Injected, err error) {
	var victims []*node
	for _, n := range h.nodes {
		if slices.Contains(f.Nodes, n.Name) {
			n.fault.Lock()
			defer n.fault.Unlock()
			victims = append(victims, n)
		}
	}
	if len(victims) != len(f.Nodes) {
		return done, fmt.Errorf("the test's nodes are %v", h.NodeNames())
	}
	for _, n := range victims {
		if f.Kind == chaos.KillNode {
			n.status(ctx) // as fresh as can be; a node that is starting has none
		}
	}
	if err := ctx.Err(); err != nil {
		return done, err
	}
	done.Start = time.Now()
	for _, n := range victims {
		if err := n.stop(f.Kind, &done.Before); err != nil {
			return done, err
		}
	}
	if !backoff.Sleep(ctx, time.Duration(f.For)) {
		return done, ctx.Err()
	}
	done.End = time.Now()
	for _, n := range victims {
		if err := n.revive(f.Kind); err != nil {
			return done, err
		}
	}
	return done, nil
}

func (n *node) stop(kind chaos.Kind, before *State) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.Running() {
		return fmt.Errorf("node %s exited by itself: %s", n.Name, n.LogTail())
	}
	n.stopped = true
	if kind == chaos.PauseNode {
		return n.Signal(syscall.SIGSTOP)
	}
	n.Kill()
	before.Nodes = append(before.Nodes, n.last)
	n.last.Agents = nil
	return nil
}

func (n *node) revive(kind chaos.Kind) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.stopped = false
	if kind == chaos.PauseNode {
		return n.Signal(syscall.SIGCONT)
	}
	return n.Start()
}

package harness

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/standin"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/runtime/admin"
)

const (
	// PollInterval is the pause between two looks at the nodes and the stand-ins.
	PollInterval = 50 * time.Millisecond
	// statusMax bounds one status request.
	statusMax = 2 * time.Second
)

// State is what the nodes said at one moment. Counters start again with a node.
type State struct {
	Nodes []admin.Status // of those that answered
	// Idle is for how long Wait has seen all nodes answer with the same counters. Time in which
	// they were slow to answer does not count, so a busy machine does not look idle.
	Idle time.Duration

	missing []string // nodes that did not answer, and agents that run nowhere
}

// Component is a source, channel or sink on one node.
type Component struct {
	agent.Part
	Node, Agent string
	Category    string // "source", "channel" or "sink"
	// In and Out count events: received and accepted, put and taken, or tried and delivered.
	In, Out int64
	// Held is what a channel that has a sink still holds, or a source has not yet put.
	Held int64
	Full bool // a channel that takes no more
	// Discarded are events that a source could not put and could not refuse.
	Discarded int64

	drained bool // a channel that has a sink
}

// Ref names the component.
func (c Component) Ref() standin.Ref { return standin.Ref{Agent: c.Agent, Name: c.Name} }

// Healthy reports whether the component runs, or has finished.
func (c Component) Healthy() bool { return c.State == agent.Running || c.State == agent.Done }

// Trouble describes a component that is not healthy.
func (c Component) Trouble() string {
	text := fmt.Sprintf("%s %s is %s", c.Category, c.Ref(), c.State)
	for _, why := range []string{c.Reason, c.Failure} {
		if line, _, _ := strings.Cut(why, "\n"); line != "" {
			return text + ": " + line
		}
	}
	return text
}

// Components lists the components on all nodes.
func (s *State) Components() []Component {
	var all []Component
	for _, n := range s.Nodes {
		for _, a := range n.Agents {
			add := func(category string, c Component) {
				c.Node, c.Agent, c.Category = n.Node, a.Name, category
				all = append(all, c)
			}
			for _, c := range a.Sources {
				add("source", Component{Part: c.Part, In: c.Ledger.Received, Out: c.Counts.EventAccepted, Held: c.Ledger.Held, Discarded: c.Counts.Lost})
			}
			for _, c := range a.Channels {
				drained := slices.ContainsFunc(a.Sinks, func(k agent.SinkStatus) bool { return k.Channel == c.Name })
				if !drained {
					c.Size = 0
				}
				add("channel", Component{Part: c.Part, In: c.PutSuccess, Out: c.TakeSuccess, Held: c.Size, drained: drained, Full: c.Capacity > 0 && c.Size >= c.Capacity || strings.HasPrefix(c.Reason, "full")})
			}
			for _, c := range a.Sinks {
				add("sink", Component{Part: c.Part, In: c.Counts.EventDrainAttempt, Out: c.Counts.EventDrainSuccess})
			}
		}
	}
	return all
}

// Up reports whether all nodes answer, and all sources and channels run. Sinks are left out:
// one in a failover group stays in backoff until an event tries it again.
func (s *State) Up() bool {
	return len(s.missing) == 0 && !slices.ContainsFunc(s.Components(), func(c Component) bool { return c.Category != "sink" && !c.Healthy() })
}

// Empty reports whether the topology is up and holds no event that a sink has yet to deliver.
func (s *State) Empty() bool {
	return s.Up() && !slices.ContainsFunc(s.Components(), func(c Component) bool { return c.Held > 0 })
}

// logChannelsOwe reports whether sinks have yet to take events that were put into a log channel.
// Its size does not tell: that leaves out partitions which its group has not assigned yet.
func (s *State) logChannelsOwe() bool {
	owed := map[standin.Ref]int64{}
	for _, c := range s.Components() {
		if c.Category == "channel" && c.Kind == "log" && c.drained {
			owed[c.Ref()] += c.In - c.Out
		}
	}
	return slices.ContainsFunc(slices.Collect(maps.Values(owed)), func(n int64) bool { return n > 0 })
}

// Taken is how many events a source has read. For a channel that reads a topic, it is how
// many its sinks have taken.
func (s *State) Taken(source *standin.Source) int64 {
	var read, taken int64
	isSource := false
	for _, c := range s.Components() {
		switch {
		case c.Ref() != source.Ref:
		case c.Category == "source":
			read, isSource = read+c.In, true
		case c.Category == "channel":
			taken += c.Out
		}
	}
	if isSource {
		return read
	}
	return taken
}

// Delivered is how many events a sink, with its instances, has committed.
func (s *State) Delivered(sink *standin.Sink) (n int64) {
	for _, c := range s.Components() {
		if c.Category == "sink" && c.Agent == sink.Agent && (c.Name == sink.Name || slices.Contains(sink.Instances, c.Name)) {
			n += c.Out
		}
	}
	return n
}

// Describe says what keeps the topology from being Empty.
func (s *State) Describe() string {
	reasons := slices.Clone(s.missing)
	for _, c := range s.Components() {
		if !c.Healthy() {
			reasons = append(reasons, c.Trouble())
		}
		if c.Held > 0 {
			reasons = append(reasons, fmt.Sprintf("%s %s holds %d", c.Category, c.Ref(), c.Held))
		}
	}
	if len(reasons) == 0 {
		return "all components run and all channels are empty"
	}
	return strings.Join(reasons, "; ")
}

// progress changes whenever an event moves.
func (s *State) progress() (n int64) {
	for _, c := range s.Components() {
		n += c.Out + c.Ledger.Received + c.Ledger.DeadLettered
	}
	return n
}

// State asks the nodes. It fails if one has exited by itself.
func (h *Harness) State(ctx context.Context) (*State, error) {
	s := &State{}
	running := map[string]bool{}
	for _, n := range h.nodes {
		if n.crashed() {
			return nil, fmt.Errorf("node %s exited by itself: %s", n.Name, n.LogTail())
		}
		status, ok := n.status(ctx)
		if !ok {
			s.missing = append(s.missing, "node "+n.Name+" does not answer")
			continue
		}
		s.Nodes = append(s.Nodes, status)
		for _, a := range status.Agents {
			running[a.Name] = true
		}
		for _, d := range status.Deployed {
			if d.Down {
				s.missing = append(s.missing, "node "+n.Name+" cannot run the topology: "+d.ReloadError)
			}
		}
	}
	for _, a := range h.Original.Agents {
		if !running[a.Name] {
			s.missing = append(s.missing, "agent "+a.Name+" runs on no node")
		}
	}
	return s, ctx.Err()
}

func (n *node) crashed() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return !n.stopped && !n.Running()
}

func (n *node) isStopped() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.stopped
}

func (n *node) status(ctx context.Context) (admin.Status, bool) {
	if n.isStopped() {
		return admin.Status{}, false
	}
	ctx, cancel := context.WithTimeout(ctx, statusMax)
	defer cancel()
	status, err := n.client.Status(ctx)
	if err != nil {
		return status, false
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.last = status
	return status, true
}

// Wait polls until done is true or the timeout has passed, and returns the last state.
func (h *Harness) Wait(ctx context.Context, timeout time.Duration, done func(*State) bool) (*State, bool, error) {
	deadline := time.Now().Add(timeout)
	var before *State
	for {
		s, err := h.State(ctx)
		if err != nil {
			return nil, false, err
		}
		if before != nil && s.Up() && s.progress() == before.progress() {
			s.Idle = before.Idle + PollInterval
		}
		if ok := done(s); ok || time.Now().After(deadline) {
			return s, ok, ctx.Err()
		}
		before = s
		if !backoff.Sleep(ctx, PollInterval) {
			return nil, false, ctx.Err()
		}
	}
}

// started is when the agent's oldest instance started.
func (s *State) started(name string) (first time.Time) {
	for _, n := range s.Nodes {
		for _, a := range n.Agents {
			if a.Name == name && (first.IsZero() || a.Started.Before(first)) {
				first = a.Started
			}
		}
	}
	return first
}

package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/topologies"
)

// busy returns the state names of the agents that run for other topologies than this one.
func (h *agentHost) busy(topology string) (states []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for name, t := range h.deployed {
		for i := range t.Agents {
			if name != topology {
				states = append(states, t.Agents[i].StateName())
			}
		}
	}
	return states
}

// claim returns t with the identities under which it is to run.
func (h *agentHost) claim(t *topologies.Topology) (agent.Identified, error) {
	identified, err := h.identities.Claim(t, h.busy(t.Name))
	if errors.Is(err, agent.ErrNotRecorded) {
		h.env.Log.Warn("cannot record the components of a topology", "topology", t.Name, "err", err)
		err = nil
	}
	return identified, err
}

// runOrRestore has the agents of t run that here selects, and returns them. If they cannot, old runs on.
func (h *agentHost) runOrRestore(ctx context.Context, old, t *topologies.Topology, here func(agent string) bool) (*topologies.Topology, error) {
	identified, err := h.claim(t)
	if err != nil {
		return nil, err
	}
	for _, path := range slices.Sorted(maps.Keys(identified.Warnings)) {
		h.env.Log.Warn("a change may repeat events or leave them behind", "component", path, "why", identified.Warnings[path])
	}
	for _, s := range h.splits(identified.Topology) {
		h.env.Log.Warn("two topologies split a topic", "why", s.String(), "fix", topologies.SplitRemedy)
	}
	next := *identified.Topology
	next.Agents = slices.DeleteFunc(slices.Clone(next.Agents), func(a topologies.Agent) bool { return !here(a.Name) })
	if err := h.changeOrRestore(ctx, old, &next); err != nil {
		if before := h.claimed[t.Name]; before != nil {
			_, undo := h.claim(before)
			err = errors.Join(err, undo)
		}
		return nil, err
	}
	h.claimed[t.Name] = identified.Topology
	if len(t.Agents) == 0 {
		delete(h.claimed, t.Name)
	}
	return &next, nil
}

// releaseRenamed stops the running agents of old and next whose state or name passes to another.
func (h *agentHost) releaseRenamed(ctx context.Context, old, next *topologies.Topology) {
	for _, a := range slices.Concat(old.Agents, next.Agents) {
		running, ok := h.Agent(a.Name)
		if !ok {
			continue
		}
		heir := slices.IndexFunc(next.Agents, func(n topologies.Agent) bool { return n.StateName() == running.StateName() })
		_, nameStays := next.Agent(a.Name)
		switch {
		case heir >= 0 && next.Agents[heir].Name != a.Name:
			h.env.Log.Info("agent renamed", "agent", next.Agents[heir].Name, "from", a.Name)
			running.StopForRename(ctx)
			h.mu.Lock()
			delete(h.agents, a.Name)
			h.mu.Unlock()
		case heir < 0 && nameStays:
			h.remove(ctx, a.Name)
		}
	}
}

// checkStateIsFree refuses to start a with the state of an agent that runs.
func (h *agentHost) checkStateIsFree(a *topologies.Agent) error {
	running, _ := h.running()
	for _, other := range running {
		if other.StateName() == a.StateName() {
			return fmt.Errorf("agent %s is a rename of agent %s, which runs for another topology; undeploy that first", a.Name, other.Name())
		}
	}
	return nil
}

// diff is topologies.Diff with renames. old may be nil.
func (h *agentHost) diff(old, t *topologies.Topology) (topologies.Plan, error) {
	busy := h.busy(t.Name)
	next, err := h.identities.Preview(t, busy)
	if err != nil {
		return topologies.Plan{}, err
	}
	if old != nil {
		before, err := h.identities.Preview(old, busy)
		if err != nil {
			return topologies.Plan{}, err
		}
		old = before.Topology
	}
	p := topologies.Diff(old, next.Topology)
	next.Annotate(p)
	return p, h.checkSplits(p, next)
}

// IDs returns the component IDs that t gets as the next version of its topology.
func (d deployments) IDs(t *topologies.Topology) (topologies.IDs, error) {
	identified, err := d.host.identities.Preview(t, d.host.busy(t.Name))
	if err != nil {
		return nil, err
	}
	return identified.IDs(), nil
}

// warnOfNewNodes tells of agents that have state on some node, and that the controller may place on another.
func (d deployments) warnOfNewNodes(p topologies.Plan, t *topologies.Topology) {
	identified, err := d.host.identities.Preview(t, d.host.busy(t.Name))
	if err != nil || len(d.control().Image().Brokers) < 2 {
		return
	}
	for _, name := range identified.Returning {
		a, _ := t.Agent(name)
		channel, pinned := a.Pinned()
		_, edge := a.OnHosts()
		if placed := a.Placed(); !pinned || edge || placed.Every || placed.Node != "" {
			continue
		}
		addWarning(p, "agent/"+name+"/channel/"+channel, "its agent may start on another node than the one that has its events and positions; "+
			"to keep it there, set placement: node=NAME")
	}
}

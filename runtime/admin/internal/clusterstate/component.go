package clusterstate

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/runtime/internal/fleet"
)

// ComponentView is a source, channel or sink wherever it runs.
type ComponentView struct {
	Sum         ComponentInstance   `json:"sum"`
	Instances   []ComponentInstance `json:"instances"`             // the worst first
	Unreachable []string            `json:"unreachable,omitempty"` // nodes and hosts that may run further ones
}

// ComponentInstance is a component on one node or host.
type ComponentInstance struct {
	ComponentState
	Node    string `json:"node"`
	Backlog int64  `json:"backlog"`
}

// Component finds the instances of the component at path: all, or with local only that of the node itself.
// An empty topology is any.
func (c *Collector) Component(ctx context.Context, topology, path string, local bool) (view ComponentView, err error) {
	s, err := c.Snapshot(ctx)
	if err != nil {
		return view, err
	}
	for i := range s.Agents {
		switch a := &s.Agents[i]; {
		case topology != "" && a.Topology != topology || !strings.HasPrefix(path, "agent/"+a.Name+"/") || local && a.Node != s.Node:
		case a.Hosts == 0:
			view.add(a, path)
		default:
			var instances []fleet.Agent
			instances, view.Unreachable = c.o.Fleet.Instances(ctx, a.Topology, a.Name)
			for _, reported := range instances {
				view.add(hostAgent(reported), path)
			}
		}
	}
	for _, n := range s.Nodes {
		if !local && !n.Reporting && !slices.Contains(view.Unreachable, n.Name) {
			view.Unreachable = append(view.Unreachable, n.Name)
		}
	}
	view.Sum.ID = definitionID(topology, path)
	slices.SortStableFunc(view.Instances, func(a, b ComponentInstance) int { return cmp.Compare(b.Health.rank(), a.Health.rank()) })
	return view, nil
}

func (v *ComponentView) add(a *AgentState, path string) {
	if at := slices.IndexFunc(a.Components, func(c ComponentState) bool { return c.Path == path }); at >= 0 {
		c := &a.Components[at]
		v.Instances = append(v.Instances, ComponentInstance{*c, a.Node, a.backlog(c)})
		v.Sum.add(c)
		v.Sum.Backlog += a.backlog(c)
	}
}

// backlog is the events in the channel c, or in those that c writes or reads.
func (a *AgentState) backlog(c *ComponentState) int64 {
	if c.Category == Channel {
		return c.Size
	}
	var events int64
	for i := range a.Components {
		if other := &a.Components[i]; other.Category == Channel && slices.Contains(c.Channels, other.Name) {
			events += other.Size
		}
	}
	return events
}

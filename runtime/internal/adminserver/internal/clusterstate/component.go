package clusterstate

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
)

// Component finds the instances of the component at path: all, or with local only that of the node itself.
// An empty topology is any.
func (c *Collector) Component(ctx context.Context, topology, path string, local bool) (view admin.ComponentView, err error) {
	s, err := c.Snapshot(ctx)
	if err != nil {
		return view, err
	}
	for i := range s.Agents {
		switch a := &s.Agents[i]; {
		case topology != "" && a.Topology != topology || !strings.HasPrefix(path, "agent/"+a.Name+"/") || local && a.Node != s.Node:
		case a.Hosts == 0:
			addInstance(&view, a, path)
		default:
			var instances []fleet.Agent
			instances, view.Unreachable = c.o.Fleet.Instances(ctx, a.Topology, a.Name)
			for _, reported := range instances {
				addInstance(&view, hostAgent(reported), path)
			}
		}
	}
	for _, n := range s.Nodes {
		if !local && !n.Reporting && !slices.Contains(view.Unreachable, n.Name) {
			view.Unreachable = append(view.Unreachable, n.Name)
		}
	}
	view.Sum.ID = definitionID(topology, path)
	slices.SortStableFunc(view.Instances, func(a, b admin.ComponentInstance) int { return cmp.Compare(b.Health.Rank(), a.Health.Rank()) })
	return view, nil
}

func addInstance(v *admin.ComponentView, a *admin.AgentState, path string) {
	if at := slices.IndexFunc(a.Components, func(c admin.ComponentState) bool { return c.Path == path }); at >= 0 {
		c := &a.Components[at]
		v.Instances = append(v.Instances, admin.ComponentInstance{ComponentState: *c, Node: a.Node, Backlog: backlog(a, c)})
		addComponent(&v.Sum.ComponentState, c)
		v.Sum.Backlog += backlog(a, c)
	}
}

// backlog is the events in the channel c, or in those that c writes or reads.
func backlog(a *admin.AgentState, c *admin.ComponentState) int64 {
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

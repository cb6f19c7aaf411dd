package rename

import (
	"cmp"
	"slices"

	"github.com/sluicehq/sluice/topologies/kinds"
)

// graph is how the present components of an agent connect.
type graph struct {
	// neighbours are the channels of a source or sink, and the sources and sinks of a channel.
	neighbours map[*Component][]*Component
	// shape is a hash of a component's settings and those around it, without any name.
	shape map[*Component]string
}

func newGraph(a *Agent) graph {
	g := graph{map[*Component][]*Component{}, map[*Component]string{}}
	ends := slices.Concat(a.present(kinds.Source), a.present(kinds.Sink))
	for _, channel := range a.present(kinds.Channel) {
		var around []string
		for _, end := range ends {
			if slices.Contains(end.Channels, cmp.Or(channel.State, channel.Name)) {
				g.neighbours[end] = append(g.neighbours[end], channel)
				g.neighbours[channel] = append(g.neighbours[channel], end)
				around = append(around, string(end.Category)+end.Settings)
			}
		}
		g.shape[channel] = hashWith(channel.Settings, around)
	}
	for _, end := range ends {
		var around []string
		for _, channel := range g.neighbours[end] {
			around = append(around, g.shape[channel])
		}
		g.shape[end] = hashWith(string(end.Category)+end.Settings, around)
	}
	return g
}

// hashWith ignores the order of others.
func hashWith(own string, others []string) string {
	return hash(own, hash(slices.Sorted(slices.Values(others))...))
}

// beside returns the neighbours of c in a category.
func (g graph) beside(c *Component, category kinds.Category) []*Component {
	return filter(g.neighbours[c], func(n *Component) bool { return n.Category == category })
}

// endpointsOf returns the endpoints of all components, sorted.
func endpointsOf(components []*Component) (all []string) {
	for _, c := range components {
		all = append(all, c.Endpoints...)
	}
	slices.Sort(all)
	return all
}

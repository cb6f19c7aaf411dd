package rename

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/topologies/kinds"
)

const advice = "; if this is a rename, deploy it without other changes first"

// review finds what a decision repeats or leaves behind, where the user may have meant a rename.
type review struct {
	agents   *pairing[*Agent]
	from, to map[*Component]*Component
	warnings map[string]string
}

// placed is a component with its agent.
type placed struct {
	*Component
	agent *Agent
	graph graph
}

func (p placed) String() string { return p.agent.pathOf(p.Component) }

func presentIn(agents []*Agent) (all []placed) {
	for _, a := range agents {
		g := newGraph(a)
		for _, c := range a.Components {
			if !c.Removed {
				all = append(all, placed{c, a, g})
			}
		}
	}
	return all
}

// warn compares what a topology has defined until now with next.
func (r review) warn(old, next []*Agent) {
	before, after := presentIn(old), presentIn(next)
	for _, n := range after {
		if !keepsPosition(n.Component) {
			continue
		}
		rivals := filter(before, func(o placed) bool { return sameCategory(o.Component, n.Component) && r.takesOver(o, n) })
		same := filter(before, func(o placed) bool { return o.Component == r.from[n.Component] })
		switch {
		case len(rivals) > 0 && n.Category == kinds.Sink:
			r.warnings[n.String()] = fmt.Sprintf("it is not recognized as a rename of %s, so events in flight may arrive twice, and open files stay unfinished", list(rivals)) + advice
		case len(rivals) > 0:
			r.warnings[n.String()] = fmt.Sprintf("it does not get the position of %s, so it resends the input that they share", list(rivals)) + advice +
				" (a position cannot be split, merged or moved to another agent)"
		case len(same) > 0 && n.Category == kinds.Source && !r.sharesChannel(same[0], n):
			r.warnings[n.String()] = "all its channels have changed, so it resends everything that it can still read" + advice
		case n.Category != kinds.Sink && r.from[n.Component] == nil:
			r.warnOfRemoved(n)
		}
	}
	for _, o := range before {
		if r.to[o.Component] != nil || !keepsEvents(o.Component) {
			continue
		}
		rivals := filter(after, func(n placed) bool {
			return n.Category == kinds.Channel && r.isNew(n) && (r.agents.to[o.agent] == n.agent || r.agents.from[n.agent] == nil)
		})
		if len(rivals) > 0 {
			r.warnings[o.String()] = fmt.Sprintf("it is not recognized as renamed to %s, so any events that are not drained stay undelivered until it is deployed again", list(rivals)) + advice +
				", or let the channel drain"
		} else if r.agents.to[o.agent] != nil {
			r.warnings[o.String()] = "any events that are not drained stay undelivered until it is deployed again; to drain it through an outage or a restart, first remove it only from its sources"
		}
	}
}

// warnOfRemoved compares a new source or topic channel with those that its agent has had earlier.
func (r review) warnOfRemoved(n placed) {
	old := r.agents.from[n.agent]
	if old == nil {
		return
	}
	if o := find(old.Components, func(o *Component) bool { return o.Removed && r.to[o] == nil && sharesEndpoint(o, n.Component) }); o != nil {
		r.warnings[n.String()] = fmt.Sprintf("it resends what the removed %s %s has read; to continue from there, give it that name first", o.Category, o.Name)
	}
}

// warnOfOthers compares the new agents with others, which are removed or in other topologies.
func (r review) warnOfOthers(others []*Agent) {
	for _, a := range r.agents.unpaired() {
		other := find(r.agents.unfollowed(others), func(o *Agent) bool { return sharesInput(o, a) && sharesOutput(o, a) })
		if other == nil {
			continue
		}
		remedy := "give it the same sources and sinks first"
		if !other.Removed {
			remedy = "remove it from its topology first"
		}
		for _, c := range a.Components {
			if r.warnings[a.pathOf(c)] == "" && keepsPosition(c) && overlap(c.Endpoints, other.inputs()) {
				r.warnings[a.pathOf(c)] = fmt.Sprintf("it resends what agent %s of topology %s has already sent from the same machine; to rename that agent, %s", other.Name, other.Topology, remedy)
			}
		}
	}
}

// isNew also holds for a component that returns, since its state is out of date.
func (r review) isNew(n placed) bool {
	return r.from[n.Component] == nil || r.from[n.Component].Removed
}

// takesOver reports whether n gets some of the work of o, without its state.
func (r review) takesOver(o, n placed) bool {
	successor, predecessor := r.to[o.Component], r.from[n.Component]
	has := func(c *Component, endpoint string) bool {
		return c != nil && !c.Removed && slices.Contains(c.Endpoints, endpoint)
	}
	moves := func(endpoint string) bool {
		return has(n.Component, endpoint) && !has(predecessor, endpoint) && !has(successor, endpoint)
	}
	replaced := successor == nil && r.isNew(n)
	if replaced && sameKind(o.Component, n.Component) && r.sharesChannel(o, n) {
		return true
	}
	if n.Category == kinds.Sink { // many write to one place
		return replaced && sharesEndpoint(o.Component, n.Component)
	}
	return slices.ContainsFunc(o.Endpoints, moves)
}

func (r review) sharesChannel(o, n placed) bool {
	return slices.ContainsFunc(o.graph.beside(o.Component, kinds.Channel), func(channel *Component) bool {
		return slices.Contains(n.graph.neighbours[n.Component], r.to[channel])
	})
}

// keepsPosition holds for plugins too, of which nothing is known.
func keepsPosition(c *Component) bool {
	kind, _ := kinds.Lookup(c.Category, c.Kind)
	if c.Category == kinds.Channel {
		return c.Kind == "topic"
	}
	return !kind.Has(kinds.Pushed | kinds.Listens)
}

func keepsEvents(c *Component) bool {
	kind, _ := kinds.Lookup(c.Category, c.Kind)
	return kind.Has(kinds.PinsAgent) || c.Category == kinds.Channel && c.Kind == "log"
}

// list names the first few.
func list(components []placed) string {
	const shown = 3
	var names []string
	for _, c := range components[:min(len(components), shown)] {
		names = append(names, c.String())
	}
	if more := len(components) - shown; more > 0 {
		names = append(names, fmt.Sprintf("%d more", more))
	}
	return strings.Join(names, " or ")
}

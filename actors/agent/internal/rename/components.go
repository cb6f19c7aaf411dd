package rename

import (
	"cmp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/topologies/kinds"
)

// componentMatch pairs the components of two versions of one agent.
type componentMatch struct {
	*pairing[*Component]
	before, after graph
}

// matchComponents finds the predecessors in old of some components of next. With byName, only names, directories and journals count.
func matchComponents(old, next *Agent, components []*Component, byName bool) *pairing[*Component] {
	m := componentMatch{newPairing(components), newGraph(old), newGraph(next)}
	step := func(olds []*Component, rules ...rule[*Component]) func() bool {
		return m.among(olds, all(sameCategory, all(rules...)))
	}
	if byName {
		// A journal's position is nowhere else, so it follows its source into another file.
		m.apply(step(old.Components, bothJournals, sameEndpoints), step(old.Components, bothJournals),
			step(old.Components, sameDirs), step(old.Components, m.carriesJournal), step(old.Components, sameName))
		return m.pairing
	}
	sources, channels, sinks := old.present(kinds.Source), old.present(kinds.Channel), old.present(kinds.Sink)
	ends := slices.Concat(sources, sinks)
	present := slices.Concat(ends, channels)
	removed := filter(old.Components, func(c *Component) bool { return c.Removed })
	m.apply(
		// Nothing but names has changed around it.
		step(present, sameName, m.sameShape),
		step(present, m.sameShape),
		// The cluster has seen each version, which this machine may not have.
		step(old.Components, sameID),
		step(channels, sameDirs),
		// It was edited, and still reads, writes or connects some of the same.
		step(distinct(present), sameName, sharesEndpoint),
		step(distinct(sources), sameEndpoints),
		step(channels, sameName, m.soleChannelOfSource),
		step(present, sameName, sharesEndpoint, m.sharesNeighbour),
		step(ends, sameEndpoints, m.sharesNeighbour),
		step(sinks, sameName, m.sharesNeighbour),
		step(distinct(sinks), sameEndpoints),
		// The channels of one source differ only in their sinks.
		step(channels, sameName, m.sharesSink),
		step(channels, sameTopic, m.sharesSource, m.sharesSink),
		step(channels, sameTopic, m.sameNeighbours),
		step(channels, sameTopic, m.sharesNeighbour, m.sameEndpointsAround),
		step(channels, sameName, m.sharesSource),
		step(present, sameName, sharesEndpoint),
		step(ends, sameEndpoints),
		// From here on, a component that keeps its name keeps its state.
		step(ends, sameName),
		step(ends, sharesEndpoint),
		step(ends, sharesEndpoint, m.sharesNeighbour),
		step(channels, sameName),
		step(channels, sameTopic, m.sharesSink),
		step(channels, sameTopic, m.sharesNeighbour, m.sameDestination),
		step(ends, sameSettings),
		step(removed, sameName),
		step(removed, hadName),
		// Most sinks' state depends on their channel, not on their destination.
		step(sinks, sameKind, keepsNoTables, m.sharesNeighbour),
	)
	return m.pairing
}

// distinct returns the components whose endpoints are unique.
func distinct(components []*Component) []*Component {
	users := map[string]int{}
	for _, endpoint := range endpointsOf(components) {
		users[endpoint]++
	}
	return filter(components, func(c *Component) bool {
		return !slices.ContainsFunc(c.Endpoints, func(endpoint string) bool { return users[endpoint] > 1 })
	})
}

func sameCategory(old, next *Component) bool { return old.Category == next.Category }

func bothJournals(old, next *Component) bool { return old.Kind == "journald" && sameKind(old, next) }

// carriesJournal holds for the channels of a journald source and its predecessor, which may be removed.
func (m componentMatch) carriesJournal(old, next *Component) bool {
	return slices.ContainsFunc(m.after.beside(next, kinds.Source), func(source *Component) bool {
		before := m.from[source]
		return before != nil && bothJournals(before, source) && slices.Contains(before.Channels, old.State)
	})
}

func sameDirs(old, next *Component) bool { return old.Dirs != "" && old.Dirs == next.Dirs }

func sameKind(old, next *Component) bool { return old.Kind == next.Kind }

// keepsNoTables excludes the hdfs sink, whose state has the columns of its lake: a new name
// with a new directory is how a user begins another lake.
func keepsNoTables(old, _ *Component) bool { return old.Kind != "hdfs" }

func sameSettings(old, next *Component) bool { return old.Settings == next.Settings }

func sharesEndpoint(old, next *Component) bool { return overlap(old.Endpoints, next.Endpoints) }

func sameEndpoints(old, next *Component) bool {
	return len(old.Endpoints) > 0 && slices.Equal(old.Endpoints, next.Endpoints)
}

// sameTopic holds for two channels with the same topic, or with none.
func sameTopic(old, next *Component) bool { return slices.Equal(old.Endpoints, next.Endpoints) }

func (m componentMatch) sameShape(old, next *Component) bool {
	return m.before.shape[old] == m.after.shape[next]
}

// followed counts those of olds whose successors are neighbours of next.
func (m componentMatch) followed(olds []*Component, next *Component) int {
	return len(filter(olds, func(o *Component) bool { return slices.Contains(m.after.neighbours[next], m.to[o]) }))
}

func (m componentMatch) sharesNeighbour(old, next *Component) bool {
	return m.followed(m.before.neighbours[old], next) > 0
}

func (m componentMatch) sameNeighbours(old, next *Component) bool {
	n := len(m.before.neighbours[old])
	return n > 0 && n == len(m.after.neighbours[next]) && n == m.followed(m.before.neighbours[old], next)
}

func (m componentMatch) sameEndpointsAround(old, next *Component) bool {
	before, after := m.before.neighbours[old], m.after.neighbours[next]
	known := !slices.ContainsFunc(slices.Concat(before, after), func(c *Component) bool { return len(c.Endpoints) == 0 })
	return known && slices.Equal(endpointsOf(before), endpointsOf(after))
}

// soleChannelOfSource holds if some source had only old, and now has only next.
func (m componentMatch) soleChannelOfSource(old, next *Component) bool {
	sole := filter(m.before.beside(old, kinds.Source), func(source *Component) bool {
		return len(m.before.neighbours[source]) == 1 && len(m.after.neighbours[m.to[source]]) == 1
	})
	return m.followed(sole, next) > 0
}

func (m componentMatch) sharesSource(old, next *Component) bool {
	return m.followed(m.before.beside(old, kinds.Source), next) > 0
}

func (m componentMatch) sharesSink(old, next *Component) bool {
	return m.followed(m.before.beside(old, kinds.Sink), next) > 0
}

// sameDestination prevents a channel's backlog from going to another destination.
func (m componentMatch) sameDestination(old, next *Component) bool {
	sinks := m.before.beside(old, kinds.Sink)
	return len(sinks) == 0 || overlap(endpointsOf(sinks), endpointsOf(m.after.beside(next, kinds.Sink)))
}

// rule reports whether next may be the successor of old.
type rule[E entry] func(old, next E) bool

// pairing finds the predecessors of next. Each entry is in at most one pair.
type pairing[E entry] struct {
	next     []E
	from, to map[E]E
}

func newPairing[E entry](next []E) *pairing[E] {
	return &pairing[E]{next: next, from: map[E]E{}, to: map[E]E{}}
}

// apply pairs entries by the strongest rule that decides anything, until none does. A pair may
// settle what a stronger rule has left open.
func (p *pairing[E]) apply(rules ...func() bool) {
	for i := 0; i < len(rules); i++ {
		if rules[i]() {
			i = -1
		}
	}
}

// among returns a step for apply, which pairs those that are each other's only candidate by r.
func (p *pairing[E]) among(olds []E, r rule[E]) func() bool {
	return func() (paired bool) {
		candidates, claims := map[E][]E{}, map[E]int{}
		free := p.unfollowed(olds)
		for _, n := range p.unpaired() {
			for _, o := range free {
				if r(o, n) {
					candidates[n] = append(candidates[n], o)
					claims[o]++
				}
			}
		}
		for n, olds := range candidates {
			if o := olds[0]; len(olds) == 1 && claims[o] == 1 {
				p.from[n], p.to[o], paired = o, n, true
			}
		}
		return paired
	}
}

// unpaired are those of next without a predecessor.
func (p *pairing[E]) unpaired() []E {
	return filter(p.next, func(n E) bool {
		_, paired := p.from[n]
		return !paired
	})
}

// unfollowed are those of olds without a successor.
func (p *pairing[E]) unfollowed(olds []E) []E {
	return filter(olds, func(o E) bool {
		_, paired := p.to[o]
		return !paired
	})
}

// all is the rule that each of rules holds.
func all[E entry](rules ...rule[E]) rule[E] {
	return func(old, next E) bool {
		for _, r := range rules {
			if !r(old, next) {
				return false
			}
		}
		return true
	}
}

func sameName[E entry](old, next E) bool { return old.entry().Name == next.entry().Name }

// sameID holds only where the cluster has chosen the ID of next.
func sameID[E entry](old, next E) bool { return old.entry().ID == next.entry().ID }

// hadName holds if old lost the name of next to another.
func hadName[E entry](old, next E) bool {
	return strings.HasPrefix(old.entry().Name, next.entry().Name+displacedSuffix)
}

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

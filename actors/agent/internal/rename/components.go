package rename

import (
	"slices"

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

package rename

import (
	"maps"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// Result is what Resolve has decided.
type Result struct {
	// Table must be stored before Topology runs.
	Table Table
	// Topology is a copy with all identities set.
	Topology *topologies.Topology
	// From has the earlier names of components that inherit stored state, by topologies.Change.Part.
	From map[string]Names
	// Warnings say what is repeated or stays behind where a rename is unclear, by the same key.
	Warnings map[string]string
	// Returning are the agents that were removed, or belonged to another topology.
	Returning []string
}

// Names identifies a component by its own name and its agent's.
type Names struct{ Agent, Component string }

// Resolve finds the state of each agent and component of t, which replaces the topology of its
// name; without agents it undeploys that. IDs that t has are the cluster's decision, and are kept.
// busy are the state names of the agents that run for other topologies.
//
// stored are the state names of the channels in the store; see unlistedAgents.
func (table Table) Resolve(t *topologies.Topology, busy []string, stored ...Names) Result {
	return table.resolve(t, busy, stored, false)
}

// ResolvePartial is Resolve for the table of a File that is Partial.
func (table Table) ResolvePartial(t *topologies.Topology, busy []string, stored ...Names) Result {
	return table.resolve(t, busy, stored, true)
}

func (table Table) resolve(t *topologies.Topology, busy []string, stored []Names, partial bool) Result {
	var next []*Agent
	for i := range t.Agents {
		next = append(next, describe(&t.Agents[i], t))
	}
	origin := describe(new(topologies.Agent), t)
	known := copies(table)
	available := filter(known, func(a *Agent) bool {
		return !slices.Contains(busy, a.State) && !slices.Contains(t.Origin.OtherAgents, a.Name)
	})
	own := filter(available, func(a *Agent) bool { return !a.Removed && sameTopology(a, origin) })
	idle := filter(available, func(a *Agent) bool { return !slices.Contains(own, a) && mayFollow(a, origin) })
	unlisted := table.unlistedAgents(stored)
	agents := matchAgents(known, own, idle, filter(next, func(a *Agent) bool { return !slices.Contains(unlisted, a.Name) }))

	r := Result{From: map[string]Names{}, Warnings: map[string]string{}}
	review := review{warnings: r.Warnings, agents: agents, to: map[*Component]*Component{}, from: map[*Component]*Component{}}
	for _, a := range next {
		old := agents.from[a]
		if old == nil {
			old = new(Agent)
		} else if !slices.Contains(own, old) {
			r.Returning = append(r.Returning, a.Name)
		}
		old.Components = copies(old.Components)
		related := mayFollow(old, origin) || sameInputs(old, a) && sameOutputs(old, a) ||
			sharesInput(old, a) && sharesOutput(old, a) // as when a file is moved, split or merged
		components := matchComponents(old, a, renamable(old, a, stored), !related)
		for c, before := range components.from {
			r.From[a.pathOf(c)] = Names{old.Name, before.Name}
			review.from[c], review.to[before] = before, c
		}
	}
	review.warn(filter(known, func(a *Agent) bool { return slices.Contains(own, a) || agents.to[a] != nil }), next)
	if origin.Files != "" { // a deployment runs after an upgrade before it can change
		review.warnOfUnlisted(filter(unlisted, func(name string) bool {
			return Table(next).Named(name) == nil && !slices.Contains(t.Origin.OtherAgents, name)
		}))
	}
	review.warnOfOthers(filter(known, func(a *Agent) bool { return !slices.Contains(own, a) && mayFollow(a, origin) }))

	layouts := layouts{known: known, partial: partial, from: review.from}
	for _, a := range next {
		layouts.decide(a, agents.from[a])
		a.inherit(agents.from[a], review.from)
	}
	assign(next, agents.from, known)
	groups := groups{topology: t, partial: partial, stored: stored, from: review.from}
	for i, a := range next {
		groups.decide(a, agents.from[a], &t.Agents[i])
	}
	gone := agents.unfollowed(own)
	others := filter(agents.unfollowed(known), func(a *Agent) bool { return !slices.Contains(gone, a) })
	for _, a := range gone {
		a.Removed = true
	}
	r.Table = bounded(slices.Concat(next, gone, others))
	slices.SortStableFunc(r.Table, byPresenceAndName)
	r.Topology = identified(t, next)
	return r
}

// byPresenceAndName keeps a table the same when each of its topologies is resolved again.
func byPresenceAndName(a, b *Agent) int {
	switch {
	case a.Removed && b.Removed:
		return 0
	case a.Removed:
		return 1
	case b.Removed:
		return -1
	}
	return strings.Compare(a.Name, b.Name)
}

// sameTopology also holds where a deployment replaces a file of its name.
func sameTopology(a, b *Agent) bool {
	if a.Files != "" && b.Files != "" {
		return a.Files == b.Files
	}
	return a.Topology == b.Topology
}

// mayFollow says whether state may pass between the two by more than a name. Deployments have one
// owner, the cluster. Files that share a store may have nothing else in common.
func mayFollow(a, b *Agent) bool { return sameTopology(a, b) || a.Files == "" && b.Files == "" }

// inherit gives the components of a their identities, and adds those of old that it lacks.
// old may be nil.
func (a *Agent) inherit(old *Agent, from map[*Component]*Component) {
	var known, rest []*Component
	if old != nil {
		known = old.Components
	}
	followed := map[*Component]bool{}
	for _, c := range a.Components {
		followed[from[c]] = true
	}
	for _, category := range categories {
		assign(a.present(category), from, filter(known, func(c *Component) bool { return c.Category == category }))
	}
	states := map[string]string{}
	for _, channel := range a.present(kinds.Channel) {
		states[channel.Name] = channel.State
	}
	for _, c := range a.Components {
		for i, name := range c.Channels {
			c.Channels[i] = states[name]
		}
	}
	// An agent that drains runs without its sources, which are not removed by that.
	drains := len(a.present(kinds.Source)) == 0
	for _, c := range known {
		if !followed[c] {
			c.Removed = c.Removed || !drains || c.Category != kinds.Source
			rest = append(rest, c)
		}
	}
	a.Components = bounded(slices.Concat(a.Components, rest))
}

// identified returns a copy of t with the identities of entries, which describe its agents.
func identified(t *topologies.Topology, entries []*Agent) *topologies.Topology {
	out := *t
	out.Agents = slices.Clone(t.Agents)
	for i, entry := range entries {
		a := &out.Agents[i]
		a.Identity = entry.Identity
		a.Sources, a.Channels, a.Sinks = slices.Clone(a.Sources), slices.Clone(a.Channels), slices.Clone(a.Sinks)
		for category, components := range a.ByCategory() {
			identities := map[string]topologies.Identity{}
			for _, c := range entry.WithInstances() {
				if c.Category == category {
					identities[c.Name] = c.Identity
				}
			}
			for j := range components {
				components[j].Identity = identities[components[j].Name]
			}
		}
	}
	return &out
}

// groups decides topologies.Identity.Group. A reader that changes its group skips or repeats
// records, so the group is chosen once, and then follows the reader.
type groups struct {
	topology *topologies.Topology
	partial  bool    // see File.Partial
	stored   []Names // see Table.Resolve
	from     map[*Component]*Component
}

// decide sets the groups of a, which describes defined and has its IDs. old is its predecessor, or nil.
func (g groups) decide(a, old *Agent, defined *topologies.Agent) {
	decided := map[*topologies.Component]string{}
	var undecided []*topologies.Component
	entryOf := func(c *topologies.Component) *Component {
		return find(a.present(c.Kind.Category), func(e *Component) bool { return e.Name == c.Name })
	}
	for _, c := range slices.Concat(defined.Sources, defined.Channels) {
		if !c.HasGroup() {
			continue
		}
		before := g.from[entryOf(&c)]
		switch {
		case c.Identity.ID != "": // the cluster has decided
			decided[&c] = c.Identity.Group
		case before != nil && before.Kind == c.Kind.Name && continues(old, a):
			decided[&c] = before.Group
		case !defined.OwnGroups, g.mayHaveRunUnlisted(a, old):
			decided[&c] = ""
		default:
			undecided = append(undecided, &c)
		}
	}
	for _, c := range undecided {
		group := g.newGroup(a, entryOf(c))
		for _, twin := range slices.SortedFunc(maps.Keys(decided), byName) {
			if areParallel(c, twin) {
				group = decided[twin]
				break
			}
		}
		decided[c] = group
	}
	for c, group := range decided {
		entryOf(c).Group = group
	}
}

func byName(a, b *topologies.Component) int { return strings.Compare(a.Name, b.Name) }

// continues is false for another pipeline that only has the name of old, whose group must stay
// where old has left it.
func continues(old, next *Agent) bool {
	return sameTopology(old, next) || sharesOutput(old, next) || sameOutputs(old, next)
}

// newGroup is the same on every machine that runs the same file. Unrelated files often have one
// base name, so without a declared name their destinations tell them apart.
func (g groups) newGroup(a *Agent, c *Component) string {
	group := topologies.OwnGroupPrefix + strings.Join([]string{g.topology.Name, a.ID, c.ID}, ".")
	if c.Category == kinds.Channel { // a source may have the same name
		group += ".channel"
	}
	if g.topology.Named {
		return group
	}
	return group + "." + hash(slices.Concat(a.outputs(), endpointsOf(a.present(kinds.Channel)))...)[:8]
}

// areParallel holds for two sources that do the same work. In two groups, they would put each
// record into their channels twice.
func areParallel(a, b *topologies.Component) bool {
	if a.Kind.Category != kinds.Source || a.Kind != b.Kind || !slices.Equal(a.Channels, b.Channels) {
		return false
	}
	properties := []string{topologies.GroupProperty, "kafka.bootstrap.servers", "kafka.topics", "kafka.topics.regex"}
	for _, prefix := range []string{"interceptors", "selector"} {
		for _, rest := range slices.Concat(a.Settings.Keys(prefix), b.Settings.Keys(prefix)) {
			properties = append(properties, prefix+rest)
		}
	}
	return !slices.ContainsFunc(properties, func(name string) bool { return a.Settings.String(name) != b.Settings.String(name) })
}

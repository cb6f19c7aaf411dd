package rename

import (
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
	// Warnings say what is repeated or stays behind where a rename is unclear, likewise by part.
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
			r.From[a.part(c)] = Names{old.Name, before.Name}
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

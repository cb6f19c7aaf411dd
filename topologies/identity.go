package topologies

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/topologies/kinds"
)

// Identity is what an agent or a component keeps when it is renamed. State never moves, so ID
// and State are usually the first name that it had. An empty one stands for its present name.
type Identity struct {
	// ID is the same in the whole cluster. It names the state that is in topics.
	ID string `json:"id,omitempty"`
	// State names the state in one data directory.
	State string `json:"state,omitempty"`
	// NestedPaths is set for an hdfs sink in whose path a header's slashes make directories by
	// default. It is decided when the sink first runs, and stored; see FlatPaths.
	NestedPaths bool `json:"nestedPaths,omitempty"`
	// Group is the consumer group of a kafka source or channel whose settings name none. It is empty
	// for one that began in Flume's group: it is decided once, and stored.
	Group string `json:"group,omitempty"`
}

// FlatPaths reports whether a store has given an hdfs sink the flat layout, which the readers of its files
// depend on: a slash in a header becomes "_", and Parquet files are not strict by default.
func (i Identity) FlatPaths() bool { return i.State != "" && !i.NestedPaths }

// IDOr returns the ID of something that is called name.
func (i Identity) IDOr(name string) string { return cmp.Or(i.ID, name) }

// StateOr returns the state name of something that is called name.
func (i Identity) StateOr(name string) string { return cmp.Or(i.State, name) }

// StateName is the name under which the agent's state is stored.
func (a *Agent) StateName() string { return a.Identity.StateOr(a.Name) }

// StateName is the name under which the component's state is stored, below that of its agent.
func (c *Component) StateName() string { return c.Identity.StateOr(c.Name) }

// Origin keeps the agents of one file from being taken for renamed agents of another.
type Origin struct {
	// Files identifies the files that a node was started with; "" for a deployment.
	Files string
	// OtherAgents are in those files too, and were not chosen to run.
	OtherAgents []string
}

// IDs are the Identity.IDs that a cluster has given out, by "agent/a1" or "agent/a1/source/r1".
// Those that equal the name are left out. A sink with Identity.NestedPaths also has
// "agent/a1/sink/k1/paths", and an Identity.Group is "agent/a1/source/r1/group".
type IDs map[string]string

const (
	pathsSuffix = "/paths"
	pathsNested = "nested"
	groupSuffix = "/group"
)

// Renames returns only the entries that are IDs.
func (ids IDs) Renames() IDs {
	renames := maps.Clone(ids)
	maps.DeleteFunc(renames, func(key, value string) bool {
		return strings.HasSuffix(key, pathsSuffix) && value == pathsNested ||
			strings.HasSuffix(key, groupSuffix) && strings.HasPrefix(value, OwnGroupPrefix)
	})
	return renames
}

// eachIdentity visits the agents and components of t with their keys in IDs.
func (t *Topology) eachIdentity(visit func(key, name string, identity *Identity)) {
	for i := range t.Agents {
		a := &t.Agents[i]
		visit("agent/"+a.Name, a.Name, &a.Identity)
		for category, components := range a.ByCategory() {
			for j := range components {
				if c := &components[j]; c.Of == "" {
					visit(Change{Agent: a.Name, Category: category, Name: c.Name}.Part(), c.Name, &c.Identity)
				}
			}
		}
	}
}

// ByCategory returns the agent's own slices of sources, channels and sinks.
func (a *Agent) ByCategory() map[kinds.Category][]Component {
	return map[kinds.Category][]Component{kinds.Source: a.Sources, kinds.Channel: a.Channels, kinds.Sink: a.Sinks}
}

// IDs returns the IDs of t's agents and components.
func (t *Topology) IDs() IDs {
	ids := IDs{}
	t.eachIdentity(func(key, name string, identity *Identity) {
		if identity.IDOr(name) != name {
			ids[key] = identity.ID
		}
		if identity.NestedPaths {
			ids[key+pathsSuffix] = pathsNested
		}
		if identity.Group != "" {
			ids[key+groupSuffix] = identity.Group
		}
	})
	return ids
}

// SetIDs gives every agent and component of t the ID that its cluster has chosen.
func (t *Topology) SetIDs(ids IDs) {
	t.eachIdentity(func(key, name string, identity *Identity) {
		identity.ID = cmp.Or(ids[key], name)
		identity.NestedPaths = ids[key+pathsSuffix] == pathsNested
		identity.Group = ids[key+groupSuffix]
	})
}

// Before is the component's Part before the change.
func (c Change) Before() string { return cmp.Or(c.RenamedFrom, c.Part()) }

// NameBefore returns the names of the agent and the component before the change.
func (c Change) NameBefore() (agent, name string) {
	path, ok := strings.CutPrefix(c.RenamedFrom, "agent/")
	if !ok {
		return c.Agent, c.Name
	}
	agent, name, _ = strings.Cut(path, "/"+string(c.Category)+"/")
	return agent, name
}

// RenamedAgents returns the old name of each renamed agent by its new one.
func (p Plan) RenamedAgents() map[string]string {
	renamed := map[string]string{}
	for _, c := range p.Changes {
		if before, _ := c.NameBefore(); before != c.Agent {
			renamed[c.Agent] = before
		}
	}
	return renamed
}

// Rename records that the component was called name, in agent.
func (c *Change) Rename(agent, name string) {
	why := "renamed from " + name
	switch {
	case agent == c.Agent && name == c.Name:
		return
	case name == c.Name:
		why = "its agent is renamed from " + agent
	case agent != c.Agent:
		why += " of agent " + agent
	}
	c.RenamedFrom = Change{Agent: agent, Category: c.Category, Name: name}.Part()
	c.Why = strings.TrimSuffix(why+"; "+c.Why, "; ")
	if c.Action != Start {
		c.Action = Restart
	}
}

// sameAgent finds the agent of t that has the state of a.
func (t *Topology) sameAgent(a *Agent) (*Agent, bool) {
	i := slices.IndexFunc(t.Agents, func(other Agent) bool { return other.StateName() == a.StateName() })
	if i < 0 {
		return nil, false
	}
	return &t.Agents[i], true
}

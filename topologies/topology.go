// Package topologies is what a user writes down: agents with their sources,
// channels and sinks, and how they connect; and topics.
package topologies

import "github.com/sluicehq/sluice/topologies/kinds"

// Topology is everything one definition deploys.
type Topology struct {
	Name    string // the file's base name unless the file says otherwise
	Named   bool   // the file does say so
	Agents  []Agent
	Topics  []Topic
	Schemas []Schema
	Origin  Origin
}

// Agent is one Flume agent. Components stand in the order of its lists.
type Agent struct {
	Name     string
	Pos      Pos
	Sources  []Component
	Channels []Component
	Sinks    []Component
	Groups   []Group
	// Compat is true where Flume's defects are wanted too (compat=flume).
	Compat bool
	// OwnGroups is true where a new kafka source or channel gets an Identity.Group: in YAML, without Compat.
	OwnGroups bool
	// Placement and Instances say where in a cluster it runs; see Placed.
	Placement, Instances Value
	Identity             Identity
}

// SetCompat sets Compat, and with it the defaults of a's components.
func (a *Agent) SetCompat(compat bool) {
	a.Compat = compat
	for _, components := range a.ByCategory() {
		for i := range components {
			components[i].Settings = components[i].Settings.WithCompat(compat)
		}
	}
}

// Component is a source, a channel or a sink.
type Component struct {
	Name     string
	Kind     *kinds.Kind
	Settings Settings
	// Channels are the names of a source's channels in file order; a sink has
	// one, a channel none.
	Channels []string
	Pos      Pos // where the component is first named
	// Instances is how many of a sink run; see Expand. Of is the sink that this
	// one is a further instance of, "" for the first.
	Instances Value
	Of        string
	Identity  Identity

	files map[string][32]byte // SHA-256 by property; see DigestFiles
}

// Group is a sink group: its sinks take turns under a processor.
type Group struct {
	Name      string
	Sinks     []string
	Processor *kinds.Kind // default, failover or load_balance
	Settings  Settings    // of the group: "processor.priority.k1"
	Pos       Pos
}

// Agent finds the agent called name.
func (t *Topology) Agent(name string) (*Agent, bool) {
	for i := range t.Agents {
		if t.Agents[i].Name == name {
			return &t.Agents[i], true
		}
	}
	return nil, false
}

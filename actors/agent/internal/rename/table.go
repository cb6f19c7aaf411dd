// Package rename decides which stored state belongs to which agent and component.
//
// State never moves. A Table lists what a data directory has run, each with the name that its
// state is stored under, and with hashes of what it reads or writes. A rename changes only the
// table, so it is atomic, and undoing it is one more rename.
//
// Table.Resolve is a pure function; only File does I/O. persistence/FORMAT.md describes the stored table.
package rename

import (
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// maxRemoved bounds the removed agents of a table, and the removed components of an agent.
// The state of those that are dropped stays, under its state name.
const maxRemoved = 1000

// Table is all agents that a data directory knows. No two have the same name or state name, nor
// have two components of one agent and category. Removed ones are listed newest first.
// A Table is never changed.
type Table []*Agent

// Entry is what agents and components have in common.
type Entry struct {
	Name string `json:"name"`
	topologies.Identity
	Removed bool `json:"removed,omitempty"`
}

// Agent is an agent as it was last defined. Its removal does not mark its components.
type Agent struct {
	Entry
	Topology   string       `json:"topology"`
	Files      string       `json:"files,omitempty"` // a hash of topologies.Origin.Files
	Components []*Component `json:"components"`
}

// Component is a component as it was last defined.
type Component struct {
	Entry
	Category kinds.Category `json:"category"`
	Kind     string         `json:"kind"`
	// Settings is a hash of its kind and properties.
	Settings string `json:"settings"`
	// Endpoints are hashes of each thing that it reads or writes, sorted.
	Endpoints []string `json:"endpoints,omitempty"`
	// Dirs is a hash of a channel's checkpointDir and dataDirs, by which Flume knows it. It is empty if it names neither.
	Dirs string `json:"dirs,omitempty"`
	// Channels are the state names of the channels of a source or sink.
	Channels []string `json:"channels,omitempty"`
	// Instances are what the further instances of a sink have after its name, such as "-2".
	Instances []string `json:"instances,omitempty"`
	// FlatFromFile marks a deployed sink that had the flat layout when it ran here from a file.
	// Its cluster may not know that.
	FlatFromFile bool `json:"flatFromFile,omitempty"`
}

func (e *Entry) entry() *Entry { return e }

// Valid reports whether a table that was read keeps the rules of its type.
func (t Table) Valid() bool {
	seen := map[[4]string]bool{}
	unique := func(agent string, category kinds.Category, e Entry) bool {
		name, state := [4]string{agent, string(category), e.Name}, [4]string{agent, string(category), "", e.State}
		ok := e.Name != "" && e.State != "" && e.ID != "" && !seen[name] && !seen[state]
		seen[name], seen[state] = true, true
		return ok
	}
	for _, a := range t {
		if a == nil || !unique("", "", a.Entry) {
			return false
		}
		for _, c := range a.Components {
			if c == nil || !unique(a.Name, c.Category, c.Entry) {
				return false
			}
		}
	}
	return true
}

// Renamed returns the identities that differ from their names, by path.
func (t Table) Renamed() map[string]topologies.Identity {
	renamed := map[string]topologies.Identity{}
	add := func(path string, e Entry) {
		if e.State != e.Name || e.ID != e.Name {
			renamed[path] = e.Identity
		}
	}
	for _, a := range t {
		add("agent/"+a.Name, a.Entry)
		for _, c := range a.Components {
			add(a.pathOf(c), c.Entry)
		}
	}
	return renamed
}

// Agent returns the agent with this state name, or nil.
func (t Table) Agent(state string) *Agent {
	return find(t, func(a *Agent) bool { return a.State == state })
}

// Component returns the component with this state name, or nil. a may be nil.
func (a *Agent) Component(category kinds.Category, state string) *Component {
	if a == nil {
		return nil
	}
	return find(a.WithInstances(), func(c *Component) bool { return c.Category == category && c.State == state })
}

// WithInstances returns the components of a, and then the further instances of its present sinks.
func (a *Agent) WithInstances() []*Component {
	all := slices.Clone(a.Components)
	for _, sink := range a.present(kinds.Sink) {
		for _, suffix := range sink.Instances {
			instance := &Component{Entry: Entry{Name: sink.Name + suffix}, Category: kinds.Sink}
			states, ids := map[string]bool{}, map[string]bool{} // a renamed sink may have had the instance's name
			for _, c := range a.Components {
				if c.Category == kinds.Sink && c.Name != instance.Name {
					states[c.State], ids[c.ID] = true, true
				}
			}
			instance.State, instance.ID = takeFree(sink.State+suffix, states), takeFree(sink.ID+suffix, ids)
			instance.NestedPaths = sink.NestedPaths
			all = append(all, instance)
		}
	}
	return all
}

// Named returns the agent with this name, or nil.
func (t Table) Named(name string) *Agent {
	return find(t, func(a *Agent) bool { return a.Name == name })
}

// WithAgentRenamed returns t after a rename that is known from elsewhere. It leaves a rename to
// Resolve that would displace another agent.
func (t Table) WithAgentRenamed(from, to string) Table {
	next := Table(copies(t))
	switch a := next.Named(from); {
	case t.Named(to) != nil:
	case a != nil:
		a.Name = to
	case t.Agent(from) == nil:
		next = append(next, unlistedAgent(from, to))
	}
	return next
}

// present returns the components of a category that are not removed.
func (a *Agent) present(category kinds.Category) []*Component {
	return filter(a.Components, func(c *Component) bool { return c.Category == category && !c.Removed })
}

func (a *Agent) pathOf(c *Component) string {
	return topologies.Change{Agent: a.Name, Category: c.Category, Name: c.Name}.Part()
}

// displacedSuffix ends the name of a removed agent or component whose own name went to another.
const displacedSuffix = "-old"

// entry is an *Agent or a *Component.
type entry interface {
	comparable
	entry() *Entry
}

// assign gives each of next the identity of its predecessor, or a new one. An ID that the cluster
// has chosen stays. The rest of known, which are copies, give way to the new names.
func assign[E entry](next []E, from map[E]E, known []E) {
	states, ids, names := map[string]bool{}, map[string]bool{}, map[string]bool{}
	followed := map[E]bool{}
	for _, k := range known {
		states[k.entry().State], ids[k.entry().ID] = true, true
	}
	for _, n := range next {
		e := n.entry()
		names[e.Name] = true
		if old, ok := from[n]; ok {
			followed[old] = true
			e.State, e.ID = old.entry().State, e.IDOr(old.entry().ID)
			continue
		}
		e.State = takeFree(e.Name, states)
		if e.ID == "" {
			e.ID = takeFree(e.Name, ids)
		}
	}
	var displaced []*Entry
	for _, k := range known {
		switch e := k.entry(); {
		case followed[k]:
		case names[e.Name]:
			displaced = append(displaced, e)
		default:
			names[e.Name] = true
		}
	}
	for _, e := range displaced {
		e.Name = takeFree(e.Name+displacedSuffix, names)
	}
}

// takeFree returns name, with a number if it is taken, and marks the result as taken.
func takeFree(name string, taken map[string]bool) string {
	free := name
	for n := 2; taken[free]; n++ {
		free = fmt.Sprintf("%s_%d", name, n)
	}
	taken[free] = true
	return free
}

// bounded drops the oldest removed entries beyond maxRemoved.
func bounded[E entry](all []E) []E {
	removed := 0
	return filter(all, func(e E) bool {
		if !e.entry().Removed {
			return true
		}
		removed++
		return removed <= maxRemoved
	})
}

// copies returns a shallow copy of each.
func copies[T any](all []*T) []*T {
	out := make([]*T, len(all))
	for i, v := range all {
		out[i] = new(*v)
	}
	return out
}

func filter[T any](all []T, keep func(T) bool) (kept []T) {
	for _, v := range all {
		if keep(v) {
			kept = append(kept, v)
		}
	}
	return kept
}

func find[T any](all []*T, is func(*T) bool) *T {
	if i := slices.IndexFunc(all, is); i >= 0 {
		return all[i]
	}
	return nil
}

func overlap[T comparable](a, b []T) bool {
	return slices.ContainsFunc(a, func(v T) bool { return slices.Contains(b, v) })
}

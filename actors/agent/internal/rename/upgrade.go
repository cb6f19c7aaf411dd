package rename

import (
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// Earlier releases wrote "_" for a slash in a header of an hdfs sink's path: the flat layout. Readers
// depend on those folders, so only a sink without such a past gets topologies.Identity.NestedPaths.

func (c *Component) hasPaths() bool { return c.Category == kinds.Sink && c.Kind == "hdfs" }

func (c *Component) isFlat() bool { return c.hasPaths() && !c.NestedPaths }

// layouts decides the layout of sinks, before they are assigned their IDs.
type layouts struct {
	known   Table
	partial bool // see File.Partial
	from    map[*Component]*Component
}

// decide sets the layout of the sinks of a. old is its predecessor, or nil.
func (l layouts) decide(a, old *Agent) {
	for _, sink := range filter(a.Components, (*Component).hasPaths) {
		before := l.from[sink]
		followsOne := before != nil && before.hasPaths()
		switch {
		case followsOne && before.isFlat() && (old.Files != "" || before.FlatFromFile):
			sink.NestedPaths = false
			sink.FlatFromFile = a.Files == ""
		case sink.ID != "": // the cluster has decided
		case followsOne:
			sink.NestedPaths = before.NestedPaths
		default:
			sink.NestedPaths = !l.mayContinueFlat(sink, old)
		}
	}
}

// mayContinueFlat reports whether a sink without a predecessor may write where a flat one has.
func (l layouts) mayContinueFlat(sink *Component, old *Agent) bool {
	listed := old != nil && len(old.Components) > 0
	if l.partial && !listed {
		return true
	}
	for _, a := range l.known {
		related := func(c *Component) bool { return a == old || overlap(c.Endpoints, sink.Endpoints) }
		if slices.ContainsFunc(filter(a.Components, (*Component).isFlat), related) {
			return true
		}
	}
	return false
}

// An earlier release, like an import, stores channels without listing them in the table. Only their
// names lead to them, so such a name is never a rename.

// unlistedAgents returns the agents that have channels in the store, and no entry in the table.
func (table Table) unlistedAgents(stored []Names) (agents []string) {
	for _, s := range stored {
		if table.Agent(s.Agent) == nil && table.Named(s.Agent) == nil {
			agents = append(agents, s.Agent)
		}
	}
	return agents
}

// unlistedAgent is the entry of such an agent that is known to have another name now.
func unlistedAgent(state, name string) *Agent {
	return &Agent{Entry: Entry{Name: name, Identity: topologies.Identity{ID: state, State: state}, Removed: true}}
}

// renamable returns the components of next, without the channels that return to a log that old does not list.
func renamable(old, next *Agent, stored []Names) []*Component {
	return filter(next.Components, func(c *Component) bool {
		listed := slices.ContainsFunc(old.Components, func(o *Component) bool {
			return o.Category == kinds.Channel && (o.Name == c.Name || o.State == c.Name)
		})
		return c.Category != kinds.Channel || listed || !slices.Contains(stored, Names{old.State, c.Name})
	})
}

// warnOfUnlisted compares the new agents with those that only an earlier release has run.
func (r review) warnOfUnlisted(agents []string) {
	for _, n := range presentIn(r.agents.unpaired()) {
		if len(agents) > 0 && keepsEvents(n.Component) {
			r.warnings[n.String()] = fmt.Sprintf("it does not get the events that an earlier release has stored for agent %s; "+
				"if this is a rename, run that agent under its old name first", slices.Min(agents))
		}
	}
}

// Begin records that no agent has run in a new store, unless there is a table already.
// Without a table, the store is taken for that of an earlier release: see Partial.
func (f *File) Begin() error {
	table, err := f.Read()
	if err != nil || len(table) > 0 {
		return err
	}
	f.Partial = false
	return f.write(Table{})
}

// mayHaveRunUnlisted reports whether a release that kept no table may have run a in Flume's group.
func (g groups) mayHaveRunUnlisted(a, old *Agent) bool {
	if !g.partial || old != nil && len(old.Components) > 0 {
		return false
	}
	// A deployment is listed once its node has started, unless it was undeployed before.
	return a.Files != "" || slices.ContainsFunc(g.stored, func(n Names) bool { return n.Agent == a.State })
}

package rename

import (
	"maps"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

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

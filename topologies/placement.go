package topologies

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/topologies/kinds"
)

// Placement is where an agent runs among the nodes of a cluster.
type Placement struct {
	// Node names the one node it may run on; "" is any.
	Node string
	// Every has it run on each node, Instances on so many different ones.
	Every     bool
	Instances int // 1 or more, unless Every
}

// Words of the property placement.
const (
	placeAny   = "any"
	placeEvery = "every"
	placeNode  = "node="
)

// instancesMax is how many of an agent or a sink may run.
const instancesMax = 1000

// Placed is where the agent runs. What cannot be read counts as left out:
// Validate names it.
func (a *Agent) Placed() Placement {
	text := strings.TrimSpace(a.Placement.Text)
	node, pinned := strings.CutPrefix(text, placeNode)
	switch {
	case text == placeEvery:
		return Placement{Every: true}
	case pinned:
		return Placement{Node: node, Instances: 1}
	}
	return Placement{Instances: countOf(a.Instances)}
}

// countOf is the number of instances in v, 1 where it is left out or none.
func countOf(v Value) int {
	n, err := strconv.Atoi(strings.TrimSpace(v.Text))
	if err != nil || n < 1 {
		return 1
	}
	return min(n, instancesMax)
}

// Pinned is the channel because of which the agent cannot leave the node that
// it has run on, or whose sink or source keeps it there; false where it can.
func (a *Agent) Pinned() (channel string, pinned bool) {
	for _, c := range a.Channels {
		if c.Kind.Has(kinds.PinsAgent) {
			return c.Name, true
		}
	}
	for i := range a.Sinks {
		if s := &a.Sinks[i]; a.stages(s) {
			return s.Channels[0], true
		}
	}
	for i := range a.Sources {
		if s := &a.Sources[i]; s.readsRemoteDir() && !s.consumesRemoteFiles() && len(s.Channels) > 0 {
			return s.Channels[0], true // another node has no checkpoints, and would read all files again
		}
	}
	return "", false
}

// readsRemoteDir says that c is a source whose files every node sees.
func (c *Component) readsRemoteDir() bool {
	return c.Kind != nil && c.Kind.Name == "spooldir" && strings.Contains(c.Settings.String("spoolDir"), "://")
}

// consumesRemoteFiles says that the directory itself tells which files such a source has read.
func (c *Component) consumesRemoteFiles() bool {
	s := c.Settings
	renames := s.Has("trackingPolicy") && strings.EqualFold(s.String("trackingPolicy"), "rename")
	return renames || strings.EqualFold(s.String("deletePolicy"), "immediate")
}

// Scaled are numbers of instances that somebody has asked for since the topology
// was written down, by agent and sink: "a1/k1".
type Scaled map[string]int

// Expand makes the instances of sinks: of k1 with 3 of them, k1-2 and k1-3 take
// from the same channel. Files that they write begin with the instance's number,
// so that none writes into another's. It may be done again with other numbers.
func (t *Topology) Expand(scaled Scaled) {
	for i := range t.Agents {
		a := &t.Agents[i]
		var sinks []Component
		for _, c := range a.Sinks {
			if c.Of != "" {
				continue
			}
			sinks = append(sinks, c)
			n := countOf(c.Instances)
			if more, ok := scaled[a.Name+"/"+c.Name]; ok {
				n = more
			}
			for number := 2; number <= n; number++ {
				sinks = append(sinks, c.instance(number))
			}
		}
		a.Sinks = sinks
	}
}

// instance is another sink like c.
func (c Component) instance(number int) Component {
	c.Of, c.Name = c.Name, instanceName(c.Name, number)
	values := c.Settings.Values()
	if name := c.Kind.FilePrefixProperty; name != "" {
		v := values[name]
		if v.Text == "" {
			if p, ok := c.Kind.Property(name); ok {
				v.Text = p.Default
			}
		}
		if v.Text != "" {
			v.Text += "-"
		}
		v.Text += strconv.Itoa(number)
		if c.Kind.Name == "file_roll" {
			v.Text += "-" // a number follows
		}
		values[name] = v
	}
	c.Settings = c.Settings.WithValues(values)
	c.Settings.name += "-" + strconv.Itoa(number)
	return c
}

func instanceName(sink string, number int) string { return fmt.Sprintf("%s-%d", sink, number) }

// Scalable says why a sink of the agent can have only one instance; nil: it can
// have several.
func (a *Agent) Scalable(sink string) error {
	i := slices.IndexFunc(a.Sinks, func(c Component) bool { return c.Name == sink })
	switch {
	case i < 0:
		return fmt.Errorf("agent %s has no sink %s", a.Name, sink)
	case a.Sinks[i].Of != "":
		return fmt.Errorf("sink %s is an instance of %s: scale that one", sink, a.Sinks[i].Of)
	case a.groupOf(sink) != nil:
		return fmt.Errorf("sink %s is in group %s, and the group runs its sinks one at a time", sink, a.groupOf(sink).Name)
	case a.drains(&a.Sinks[i], "topic"):
		return fmt.Errorf("sink %s drains a topic channel, which has a single sink", sink)
	case a.Sinks[i].Kind != nil && a.Sinks[i].Kind.Name == "kafka":
		return fmt.Errorf("sink %s writes to topics and cannot be scaled: exactly-once delivery needs a single instance", sink)
	case a.Sinks[i].infersColumns():
		return fmt.Errorf("sink %s writes Parquet without a schema, and its instances could choose different types for a column: set serializer.schemaFile, or keep one instance", sink)
	}
	return nil
}

// placement looks at where an agent runs, and at how many instances of its
// sinks there are.
func (v *validator) placement(a *Agent) {
	text := strings.TrimSpace(a.Placement.Text)
	node, pinned := strings.CutPrefix(text, placeNode)
	selector, edge := a.OnHosts()
	switch {
	case edge:
		v.onHosts(a, selector)
	case text == "" || text == placeAny || text == placeEvery:
	case pinned && node != "":
	default:
		v.atValue("SL0157", Error, a.Placement, "agent %q: placement %q is not known", a.Name, a.Placement.Shown()).
			Hint = "write any, every, or node=NAME; for edge agents, hosts KEY=VALUE"
	}
	v.count("SL0157", fmt.Sprintf("agent %q", a.Name), "instances", a.Instances, instancesMax)
	if countOf(a.Instances) > 1 && (text == placeEvery || pinned || edge) {
		v.atValue("SL0157", Error, a.Instances, "agent %q: %d instances need placement any, not %s", a.Name, countOf(a.Instances), text)
	}
	v.remoteDirReadOnce(a)
	taken := map[string]bool{}
	for _, c := range a.Sinks {
		taken[c.Name] = true
	}
	for i := range a.Sinks {
		c := &a.Sinks[i]
		if c.Instances.Text == "" || c.Of != "" {
			continue
		}
		who := title(kinds.Sink, c.Name)
		v.count("SL0157", who, "instances", c.Instances, instancesMax)
		n := countOf(c.Instances)
		if n == 1 {
			continue
		}
		if err := a.Scalable(c.Name); err != nil {
			v.atValue("SL0157", Error, c.Instances, "%s", err)
		}
		for number := 2; number <= n; number++ {
			if name := instanceName(c.Name, number); taken[name] {
				v.atValue("SL0157", Error, c.Instances, "%s: instance %d would be named %s, which another sink already is", who, number, name)
			}
		}
	}
}

// remoteDirReadOnce refuses copies of an agent that would each deliver the same files.
func (v *validator) remoteDirReadOnce(a *Agent) {
	at := a.Instances
	switch placed := a.Placed(); {
	case placed.Every:
		at = a.Placement
	case placed.Instances == 1:
		return
	}
	for i := range a.Sources {
		if s := &a.Sources[i]; s.readsRemoteDir() {
			v.atValue("SL0157", Error, at, "agent %q: each of its instances would deliver the files of source %q", a.Name, s.Name).
				Hint = "run one instance; to share the work, give several agents each its own spoolDir or includePattern"
		}
	}
}

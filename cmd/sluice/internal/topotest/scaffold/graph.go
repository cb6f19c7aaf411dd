package scaffold

import (
	"slices"
	"strings"

	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/standin"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// graph answers how the components of a topology connect.
type graph struct{ *standin.Topology }

// component is a source, channel or sink with its agent.
type component struct {
	agent *topologies.Agent
	topologies.Component
}

func (c component) ref() standin.Ref { return standin.Ref{Agent: c.agent.Name, Name: c.Name} }

func (c component) setting(name string) string {
	if _, known := c.Kind.Property(name); !known {
		return ""
	}
	return strings.TrimSpace(c.Settings.Afresh().String(name))
}

// topic is that of a kafka or topic channel.
func (c component) topic() string {
	if c.Kind.Name == "topic" {
		return c.setting("topic")
	}
	return c.setting("kafka.topic")
}

// parts are c's interceptors, selector and the like, of one category, in the order in which they run.
func (c component) parts(category kinds.Category) []topologies.Part {
	parts := slices.DeleteFunc(topologies.Parts(c.Kind, c.Settings.Values()), func(p topologies.Part) bool {
		return p.Kind == nil || p.Kind.Category != category
	})
	if category != kinds.Interceptor {
		return parts
	}
	var ordered []topologies.Part
	for name := range strings.FieldsSeq(c.setting("interceptors")) {
		if i := slices.IndexFunc(parts, func(p topologies.Part) bool { return p.Prefix == "interceptors."+name+"." }); i >= 0 {
			ordered = append(ordered, parts[i])
		}
	}
	return ordered
}

func named(a *topologies.Agent, among []topologies.Component, name string) (component, bool) {
	i := slices.IndexFunc(among, func(c topologies.Component) bool { return c.Name == name })
	if i < 0 {
		return component{}, false
	}
	return component{a, among[i]}, true
}

// name is how a test file calls c.
func (g graph) name(c component) string {
	if len(g.Original.Agents) > 1 {
		return c.agent.Name + "/" + c.Name
	}
	return c.Name
}

// reader finds the source, or the channel that reads a topic, behind a stand-in.
func (g graph) reader(s *standin.Source) component {
	a, _ := g.Original.Agent(s.Agent)
	if c, ok := named(a, a.Sources, s.Name); ok && c.Kind.Name == s.Kind {
		return c
	}
	c, _ := named(a, slices.Concat(a.Channels, a.Sources), s.Name)
	return c
}

func sinksOf(channel component) (sinks []component) {
	for _, c := range channel.agent.Sinks {
		if c.Of == "" && slices.Contains(c.Channels, channel.Name) {
			sinks = append(sinks, component{channel.agent, c})
		}
	}
	return sinks
}

// next are the sources of the topology that read what c writes.
func (g graph) next(c component) []*standin.Source {
	for _, s := range g.Sinks {
		if s.Ref == c.ref() {
			return s.Next
		}
	}
	return nil
}

// entry is a way into the topology.
type entry struct {
	key, name string          // in the test file: "source" or "topic"
	source    *standin.Source // nil for a topic that no agent reads
}

// entries lists the first tier's sources before those that a sink feeds, and topics last.
func (g graph) entries() []entry {
	var first, later []entry
	for _, s := range g.Sources {
		c := g.reader(s)
		e := entry{"source", g.name(c), s}
		if c.Kind.Category == kinds.Channel {
			e = entry{"topic", c.topic(), s}
		}
		if g.followsSink(s) {
			later = append(later, e)
		} else {
			first = append(first, e)
		}
	}
	for _, t := range g.Original.Topics {
		if len(g.Sources) == 0 {
			later = append(later, entry{key: "topic", name: t.Name})
		}
	}
	return append(first, later...)
}

func (g graph) followsSink(s *standin.Source) bool {
	return slices.ContainsFunc(g.Sinks, func(sink *standin.Sink) bool { return slices.Contains(sink.Next, s) })
}

// otherSources names the first tier's entries besides chosen.
func (g graph) otherSources(chosen entry) (names []string) {
	for _, e := range g.entries() {
		if e.source != nil && e.name != chosen.name && !g.followsSink(e.source) {
			names = append(names, e.key+" "+e.name)
		}
	}
	return names
}

package clusterstate

import (
	"regexp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/runtime/admin"
)

// edgeList collects the edges whose two ends are in an Overview.
type edgeList struct {
	s     *Snapshot
	shown map[string]bool // IDs of topics and groups
	edges []admin.FlowEdge
}

func (s *Snapshot) edges(o *admin.Overview) []admin.FlowEdge {
	l := &edgeList{s: s, shown: make(map[string]bool, len(o.Topics)+len(o.Groups)), edges: []admin.FlowEdge{}}
	for i := range o.Topics {
		l.shown[o.Topics[i].ID] = true
	}
	for i := range o.Groups {
		l.shown[o.Groups[i].ID] = true
	}
	for i := range s.Agents {
		l.addAgent(&s.Agents[i])
	}
	for i := range o.Groups {
		g, _ := s.Group(o.Groups[i].Name)
		l.addGroup(g)
	}
	return l.edges
}

func (l *edgeList) addAgent(a *admin.AgentState) {
	channels, writers := map[string]*admin.ComponentState{}, map[string]int{}
	for i := range a.Components {
		switch c := &a.Components[i]; c.Category {
		case Channel:
			channels[c.Name] = c
		case Source:
			for _, name := range c.Channels {
				writers[name]++
			}
		}
	}
	for i := range a.Components {
		c := &a.Components[i]
		for _, name := range c.Channels {
			switch channel := channels[name]; {
			case channel == nil:
			case c.Category == Sink:
				l.edges = append(l.edges, admin.FlowEdge{From: channel.ID, To: c.ID, Rate: c.InRate})
			case writers[name] == 1:
				l.edges = append(l.edges, admin.FlowEdge{From: c.ID, To: channel.ID, Rate: channel.InRate})
			default: // nothing counts by pair; this is exact unless a selector splits the source's events
				l.edges = append(l.edges, admin.FlowEdge{From: c.ID, To: channel.ID, Rate: min(c.OutRate, channel.InRate)})
			}
		}
		switch {
		case c.Category == Sink:
			l.addWriter(c, c.OutRate)
		case c.Category == Channel && writers[c.Name] > 0:
			l.addWriter(c, c.InRate)
		case c.Category == Channel:
			l.addReader(c, c.OutRate)
		default:
			l.addReader(c, c.InRate)
		}
	}
}

func (l *edgeList) addWriter(c *admin.ComponentState, rate float64) {
	for _, name := range l.s.topicsOf(c) {
		if t, ok := l.s.Topic(name); ok && l.shown[t.ID] {
			edge := admin.FlowEdge{From: c.ID, To: t.ID, Rate: rate, Topic: name}
			if len(c.Topics) > 1 || !slices.Contains(c.Topics, name) { // one of several that its hosts write, or its escapes can name
				edge.Rate = min(rate, t.Rate)
			}
			l.edges = append(l.edges, edge)
		}
	}
}

// addReader connects c to its group, or without one to its topics.
func (l *edgeList) addReader(c *admin.ComponentState, rate float64) {
	topics := l.s.topicsOf(c)
	if g, ok := l.s.Group(c.Group); ok && c.Group != "" && l.shown[g.ID] && len(g.Topics) > 0 {
		edge := admin.FlowEdge{From: g.ID, To: c.ID, Rate: rate}
		if len(topics) > 0 {
			edge.Topic = topics[0]
		}
		l.edges = append(l.edges, edge)
		return
	}
	for _, name := range topics {
		if l.shown[topicID(name)] {
			l.edges = append(l.edges, admin.FlowEdge{From: topicID(name), To: c.ID, Rate: rate / float64(len(topics)), Topic: name})
		}
	}
}

func (l *edgeList) addGroup(g *Group) {
	offsets := g.Offsets
	for _, name := range g.Topics {
		edge := admin.FlowEdge{From: topicID(name), To: g.ID, Topic: name}
		for ; len(offsets) > 0 && offsets[0].Topic == name; offsets = offsets[1:] {
			edge.Rate, edge.Lag = edge.Rate+offsets[0].Rate, edge.Lag+offsets[0].Lag
		}
		if l.shown[edge.From] {
			l.edges = append(l.edges, edge)
		}
	}
}

// escape matches Flume's escapes in a sink's topic: %{header}, %[host] and %Y.
var escape = regexp.MustCompile(`%\{[^}]*\}|%\[[^\]]*\]|%.`)

// topicsOf resolves a source's pattern through its group, and a sink's escapes by the text
// before and after them. A topic that is only escapes could be any, and gives none.
func (s *Snapshot) topicsOf(c *admin.ComponentState) (names []string) {
	if g, ok := s.Group(c.Group); ok && c.Group != "" && len(c.Topics) == 0 {
		return g.Topics
	}
	if c.Category != Sink || len(c.Topics) != 1 || !strings.Contains(c.Topics[0], "%") {
		return c.Topics
	}
	literal := escape.Split(c.Topics[0], -1)
	prefix, suffix := literal[0], literal[len(literal)-1]
	if prefix+suffix == "" {
		return nil
	}
	for i := range s.Topics {
		if t := &s.Topics[i]; !t.Internal && strings.HasPrefix(t.Name, prefix) && strings.HasSuffix(t.Name[len(prefix):], suffix) {
			names = append(names, t.Name)
		}
	}
	return names
}

package clusterstate

import (
	"slices"

	"github.com/sluicehq/sluice/runtime/admin"
)

// Visibility says what a caller may describe.
type Visibility struct {
	Topic, Group func(name string) bool
	// AllGroups lists the other groups too, with only what Kafka's ListGroups tells of them.
	AllGroups bool
}

// Visible returns a copy of s without the topics and groups that v hides.
func (s *Snapshot) Visible(v Visibility) *Snapshot {
	out := *s
	out.visibility = v
	out.Topics = slices.DeleteFunc(slices.Clone(s.Topics), func(t Topic) bool { return !v.Topic(t.Name) })
	out.Moves = slices.DeleteFunc(slices.Clone(s.Moves), func(m admin.MoveState) bool { return out.Hides(m.Topic) })
	out.Groups = nil
	for _, g := range s.Groups {
		switch {
		case v.Group(g.Name):
			out.Groups = append(out.Groups, g.without(out.Hides))
		case v.AllGroups:
			out.Groups = append(out.Groups, Group{GroupState: admin.GroupState{
				Condition: admin.Condition{Health: admin.HealthOK}, ID: g.ID, Name: g.Name, Type: g.Type, Protocol: g.Protocol, State: g.State,
				Coordinator: g.Coordinator, Topics: []string{}, LagUnknown: true,
			}})
		}
	}
	return &out
}

// Hides reports whether s leaves a topic out, or would if it knew of it.
func (s *Snapshot) Hides(topic string) bool {
	return s.visibility.Topic != nil && !s.visibility.Topic(topic)
}

// without returns g as if it did not read the hidden topics.
func (g Group) without(hidden func(topic string) bool) Group {
	if !slices.ContainsFunc(g.Topics, hidden) {
		return g
	}
	g.Topics = slices.DeleteFunc(slices.Clone(g.Topics), hidden)
	g.Offsets = slices.DeleteFunc(slices.Clone(g.Offsets), func(o GroupOffset) bool { return hidden(o.Topic) })
	g.Lag, g.LagSeconds, g.Rate = 0, 0, 0
	for _, o := range g.Offsets {
		g.Lag, g.LagSeconds, g.Rate = g.Lag+o.Lag, max(g.LagSeconds, o.LagSeconds), g.Rate+o.Rate
	}
	return g
}

package topologies

import (
	"slices"

	"github.com/sluicehq/sluice/topologies/kinds"
)

func (c *Component) is(kind string) bool { return c.Kind != nil && c.Kind.Name == kind }

// readsTopic says whether a has a channel of type topic, which needs no source.
func (a *Agent) readsTopic() bool {
	return slices.ContainsFunc(a.Channels, func(c Component) bool { return c.is("topic") })
}

// drains says whether sink takes from a channel of the kind.
func (a *Agent) drains(sink *Component, kind string) bool {
	return slices.ContainsFunc(sink.Channels, func(name string) bool {
		c, ok := a.Channel(name)
		return ok && c.is(kind)
	})
}

// topicChannels refuses what would give a topic channel a writer, or a second reader: its
// one position is committed with the state of one sink.
func (v *validator) topicChannels(a *Agent) {
	for i := range a.Channels {
		c := &a.Channels[i]
		if !c.is("topic") {
			continue
		}
		if placed := a.Placed(); placed.Every || placed.Instances > 1 {
			v.add("SL0158", Error, c.Pos, len(c.Name), "topic channel %q is read by one node at a time, and agent %q runs on several", c.Name, a.Name).
				Hint = "use placement any with one instance; another node takes over when it is lost"
		}
		for _, s := range a.Sources {
			if slices.Contains(s.Channels, c.Name) {
				v.add("SL0158", Error, s.place("channels"), 0, "%s cannot put into topic channel %q, which only reads", title(kinds.Source, s.Name), c.Name).
					Hint = "write to the topic with a kafka sink, from another channel"
			}
		}
		v.topicSinks(a, c)
	}
	for i := range a.Sinks {
		if s := &a.Sinks[i]; s.Of == "" && s.Kind.Has(kinds.NeedsTopic) && len(s.Channels) > 0 && !a.drains(s, "topic") {
			v.add("SL0158", Error, s.place("channel"), 0, "%s needs a channel of type topic", title(kinds.Sink, s.Name)).
				Hint = "write the events to a topic with a kafka sink, and read that with a topic channel"
		}
	}
}

func (v *validator) topicSinks(a *Agent, channel *Component) {
	first := ""
	for i := range a.Sinks {
		s := &a.Sinks[i]
		if s.Of != "" || !slices.Contains(s.Channels, channel.Name) {
			continue
		}
		who, at := title(kinds.Sink, s.Name), s.place("channel")
		switch {
		case first != "":
			v.add("SL0158", Error, at, 0, "%s drains topic channel %q, which has one sink: %q", who, channel.Name, first).
				Hint = "give each sink a topic channel of its own; each then gets every record"
		case a.groupOf(s.Name) != nil:
			v.add("SL0158", Error, at, 0, "%s drains topic channel %q, and so cannot be in a sink group", who, channel.Name).
				Hint = "take it out of group " + a.groupOf(s.Name).Name
		case s.is("file_roll"):
			v.add("SL0158", Error, at, 0, "%s cannot drain topic channel %q: file_roll shows events before they are committed", who, channel.Name).
				Hint = "use type hdfs with hdfs.path file:///…"
		}
		if first == "" {
			first = s.Name
		}
	}
}

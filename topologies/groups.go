package topologies

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/topologies/kinds"
)

const (
	// GroupProperty names the consumer group of a kafka source or channel.
	GroupProperty = "kafka.consumer.group.id"
	// OwnGroupPrefix begins every Identity.Group.
	OwnGroupPrefix = "sluice."
)

// HasGroup reports whether c is a kafka source or channel.
func (c *Component) HasGroup() bool {
	return c.Kind != nil && c.Kind.Name == "kafka" && c.Kind.Category != kinds.Sink
}

// OwnGroup returns the Identity.Group of c, unless its settings name a group.
func (c *Component) OwnGroup() string {
	if !c.HasGroup() || c.Settings.Written(GroupProperty) != "" {
		return ""
	}
	return c.Identity.Group
}

// SettingsWithGroup returns the settings that c runs with: they name its OwnGroup, if it has one.
func (c *Component) SettingsWithGroup() Settings {
	if group := c.OwnGroup(); group != "" {
		return c.Settings.With(GroupProperty, Value{Text: group})
	}
	return c.Settings
}

// Split is a topic of which a reader gets only some partitions, because Flume's default has put it
// into one group with a reader that delivers elsewhere.
type Split struct {
	Topic         string
	reader, other groupReader
}

// ReaderPath is the Change.Part of the reader.
func (s Split) ReaderPath() string {
	return Change{Agent: s.reader.agent.Name, Category: s.reader.Kind.Category, Name: s.reader.Name}.Part()
}

// String says what is wrong, without the remedy.
func (s Split) String() string {
	return fmt.Sprintf("%s and %s read topic %s in the same consumer group flume, so each one's sinks get only a part of it", s.reader, s.other, s.Topic)
}

// SplitRemedy is the next step after a Split.
const SplitRemedy = "set " + GroupProperty + " to a group of its own, or to flume if they are meant to share the topic"

// SplitsWith returns the readers of t that split a topic with a reader of other.
func (t *Topology) SplitsWith(other *Topology) (splits []Split) {
	others := other.groupReaders()
	for _, r := range t.groupReaders() {
		if s, found := r.splitWith(others); found {
			splits = append(splits, s)
		}
	}
	return splits
}

// splitTopics warns of the splits within t. Its agents may run on different machines and feed
// one store, so they are not refused.
func (v *validator) splitTopics(t *Topology) {
	readers := t.groupReaders()
	for i, r := range readers {
		s, found := r.splitWith(readers[:i])
		if !found || r.agent.OwnGroups {
			continue
		}
		v.a = r.agent
		f := v.add("SL0347", Warning, r.place("type"), 0, "%s", s)
		f.Hint = SplitRemedy
		f.Related = []Related{{Pos: s.other.place("type"), Text: "the other one"}}
	}
}

// groupReader is a kafka source, or a kafka channel with a sink.
type groupReader struct {
	*Component
	agent *Agent
}

func (t *Topology) groupReaders() (readers []groupReader) {
	for i := range t.Agents {
		a := &t.Agents[i]
		for _, c := range slices.Concat(a.Sources, a.Channels) {
			r := groupReader{&c, a}
			if c.HasGroup() && (c.Kind.Category == kinds.Source || len(r.destinations()) > 0) {
				readers = append(readers, r)
			}
		}
	}
	return readers
}

func (r groupReader) String() string {
	return fmt.Sprintf("%s %s.%s", r.Kind.Category, r.agent.Name, r.Name)
}

func (r groupReader) splitWith(others []groupReader) (Split, bool) {
	s := r.SettingsWithGroup()
	if r.agent.Compat || s.Written(GroupProperty) != "" {
		return Split{}, false
	}
	for _, other := range others {
		sameGroup := other.SettingsWithGroup().String(GroupProperty) == s.String(GroupProperty)
		if !sameGroup || !shareServer(r.Component, other.Component) || slices.Equal(r.destinations(), other.destinations()) {
			continue
		}
		for _, topic := range r.topics() {
			if slices.Contains(other.topics(), topic) {
				return Split{topic, r, other}, true
			}
		}
	}
	return Split{}, false
}

// topics are the names that r subscribes to, or its pattern.
func (r groupReader) topics() []string {
	if r.Kind.Category == kinds.Channel {
		return commaList(r.Settings.String("kafka.topic"))
	}
	if pattern := r.Settings.String("kafka.topics.regex"); pattern != "" {
		return []string{pattern}
	}
	return commaList(r.Settings.String("kafka.topics"))
}

// destinationProperties leave out file prefixes, in which the parallel readers of one pipeline differ.
var destinationProperties = strings.Fields("hdfs.path sink.directory kafka.topic endpoint hostname port indexName table")

// destinations describes the places that r's events go to, sorted.
func (r groupReader) destinations() (all []string) {
	channels := r.Channels
	if r.Kind.Category == kinds.Channel {
		channels = []string{r.Name}
	}
	for _, sink := range r.agent.Sinks {
		if sink.Kind == nil || len(sink.Channels) == 0 || !slices.Contains(channels, sink.Channels[0]) {
			continue
		}
		place := []string{sink.Kind.Name}
		for _, property := range destinationProperties {
			place = append(place, sink.Settings.String(property))
		}
		all = append(all, strings.Join(place, "\n"))
	}
	slices.Sort(all)
	return slices.Compact(all)
}

var groupExplanations = map[string]string{
	"SL0347": `
Two Kafka readers with different sinks share a consumer group by default.

In a flume.conf, every kafka source and channel is in the group flume unless it
names another. Kafka gives each partition to one member of a group, so each
reader's sinks get only a part of the topic. Set kafka.consumer.group.id on one
of them. If they are meant to share the topic, write flume there.`,
}

// Package agenttopics finds the cluster's topics that the events of a component come from, or go to.
package agenttopics

import (
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/source/interceptor"
	"github.com/sluicehq/sluice/internal/pipeline/topicpattern"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/configs"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// Any stands for topics that a definition does not tell.
const Any = "*"

// Agent is a definition in its cluster.
type Agent struct {
	*topologies.Agent
	// OwnCluster says whether bootstrap servers are this cluster's.
	OwnCluster func(servers string) bool
	// Topics are those that exist, among which a pattern chooses.
	Topics []string
}

// From returns the topics whose records can be among the events of a component.
func (a Agent) From(category kinds.Category, name string) (topics []string) {
	c, ok := a.component(category, name)
	if !ok {
		return []string{Any}
	}
	if category == kinds.Source {
		return a.readBy(c, category)
	}
	channels := a.channelsOf(c, category)
	for _, channel := range a.Channels {
		if slices.Contains(channels, channel.Name) {
			topics = append(topics, a.readBy(channel, kinds.Channel)...)
		}
	}
	for _, source := range a.Sources {
		if overlap(source.Channels, channels) {
			topics = append(topics, a.readBy(source, kinds.Source)...)
		}
	}
	return topics
}

// To returns the topics that an event of a source or sink can be written to, once it has these headers.
func (a Agent) To(category kinds.Category, name string, headers map[string]string) (topics []string) {
	c, ok := a.component(category, name)
	if !ok {
		return []string{Any}
	}
	channels := a.channelsOf(c, category)
	for _, channel := range a.Channels {
		if s, own := a.kafkaSettings(channel); own && slices.Contains(channels, channel.Name) {
			topics = append(topics, s.String("kafka.topic"))
		}
	}
	for _, sink := range a.Sinks {
		s, own := a.kafkaSettings(sink)
		if !own || !overlap(sink.Channels, channels) {
			continue
		}
		topic := s.String("kafka.topic")
		if strings.Contains(topic, "%") {
			topic = Any
		}
		topics = append(topics, topic)
		if chosen := headers[s.String("topicHeader")]; chosen != "" && s.Bool("allowTopicOverride") {
			topics = append(topics, chosen)
		}
	}
	return topics
}

func (a Agent) component(category kinds.Category, name string) (topologies.Component, bool) {
	list := map[kinds.Category][]topologies.Component{kinds.Source: a.Sources, kinds.Channel: a.Channels, kinds.Sink: a.Sinks}[category]
	if at := slices.IndexFunc(list, func(c topologies.Component) bool { return c.Name == name }); at >= 0 {
		return list[at], true
	}
	return topologies.Component{}, false
}

// channelsOf includes those of a sink's group, whose sinks share a dead-letter queue.
func (a Agent) channelsOf(c topologies.Component, category kinds.Category) []string {
	if category == kinds.Channel {
		return []string{c.Name}
	}
	channels := slices.Clone(c.Channels)
	for _, g := range a.Groups {
		for _, sink := range a.Sinks {
			if category == kinds.Sink && slices.Contains(g.Sinks, c.Name) && slices.Contains(g.Sinks, sink.Name) {
				channels = append(channels, sink.Channels...)
			}
		}
	}
	return channels
}

// readBy returns the topics that a source or a channel reads.
func (a Agent) readBy(c topologies.Component, category kinds.Category) []string {
	s, own := a.kafkaSettings(c)
	switch {
	case c.Kind != nil && c.Kind.Name == "topic":
		topic := s.String("topic")
		if !topicpattern.Is(topic) {
			return []string{topic}
		}
		return a.matching(topicpattern.Compile(topic))
	case !own:
		return nil
	case category == kinds.Channel:
		return []string{s.String("kafka.topic")}
	case s.String("kafka.topics.regex") == "":
		return configs.Members(s.String("kafka.topics"))
	}
	pattern, err := interceptor.CompileJava(s.String("kafka.topics.regex"))
	return a.matching(func(topic string) bool {
		matches, timeout := pattern.Full([]byte(topic))
		return matches || timeout != nil
	}, err)
}

func (a Agent) matching(matches func(topic string) bool, badPattern error) []string {
	if badPattern != nil {
		return []string{Any}
	}
	return slices.DeleteFunc(slices.Clone(a.Topics), func(topic string) bool { return !matches(topic) })
}

// kafkaSettings also reports whether c is a Kafka client of this cluster.
func (a Agent) kafkaSettings(c topologies.Component) (s topologies.Settings, own bool) {
	s = c.Settings.Afresh()
	return s, c.Kind != nil && c.Kind.Has(kinds.KafkaClient) && a.OwnCluster(s.String("kafka.bootstrap.servers"))
}

func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(name string) bool { return slices.Contains(b, name) })
}

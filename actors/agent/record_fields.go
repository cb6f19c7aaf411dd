package agent

import (
	"regexp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/internal/recordfield"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// fieldsWanted says, by component, which fields of Kafka records it must tell from their headers.
// Other components make their events exactly as Flume does.
type fieldsWanted struct {
	sources, channels map[string][]string
	routing           map[string][]string // by source: see routingHeaders
}

func fieldsWantedIn(a *topologies.Agent) *fieldsWanted {
	w := &fieldsWanted{map[string][]string{}, map[string][]string{}, map[string][]string{}}
	for _, c := range a.Sinks {
		for _, from := range c.Channels {
			channel, ok := a.Channel(from)
			asFlume := a.Compat && ok && channel.Kind.Name != "topic" // Flume has no such channel
			w.channels[from] = slices.Concat(w.channels[from], fieldsWantedBy(&c, asFlume))
		}
	}
	for _, c := range a.Sources {
		w.routing[c.Name] = routingHeaders(a, &c)
		for _, to := range c.Channels {
			w.sources[c.Name] = slices.Concat(w.sources[c.Name], w.channels[to])
			if channel, ok := a.Channel(to); ok && isKafka(channel) && !a.Compat {
				w.sources[c.Name] = append(w.sources[c.Name], recordfield.Relay)
			}
		}
	}
	for name, wanted := range w.channels {
		w.channels[name] = wantedOfChannel(a, name, wanted)
	}
	return w
}

// fieldsWantedBy returns what a sink needs of the records that its events were.
func fieldsWantedBy(sink *topologies.Component, asFlume bool) (names []string) {
	text := func(name string) string {
		v, _ := sink.Settings.Value(name)
		return strings.ToLower(strings.TrimSpace(v.Text))
	}
	if text("documentId") == "key" {
		names = append(names, "key")
	}
	if text("serializer") == "body" || text("serializer.input") == "registry" { // the topic says which context a schema id is of
		names = append(names, "topic")
	}
	if text("serializer.recordColumns") != "" || sink.Kind.Has(kinds.NeedsTopic) {
		names = slices.Clone(recordfield.Names)
	}
	if text("tombstones") == "delete" || text("serializer.tombstones") == "row" {
		names = append(names, recordfield.Tombstones)
	}
	// The agent behind an avro or thrift sink may write to Kafka.
	if !asFlume && slices.Contains([]string{"kafka", "avro", "thrift"}, sink.Kind.Name) {
		names = append(names, recordfield.Relay)
	}
	return names
}

// wantedOfChannel is what a channel must add to the records that it reads. One that has sources only
// carries their events, so its records matter only where they stand for those of a kafka source.
func wantedOfChannel(a *topologies.Agent, name string, wanted []string) []string {
	hasSource, hasKafkaSource := false, false
	for i := range a.Sources {
		if source := &a.Sources[i]; slices.Contains(source.Channels, name) {
			hasSource = true
			hasKafkaSource = hasKafkaSource || isKafka(source)
		}
	}
	switch {
	case !hasSource:
		return wanted
	case hasKafkaSource && slices.Contains(wanted, recordfield.Relay):
		return []string{recordfield.Relay}
	}
	return nil
}

// headerEscape matches the start of %{name} in a path, an index or a topic.
var headerEscape = regexp.MustCompile(`%\{([\w.@-]+)`)

// routingProperties name a header that places an event in Kafka.
var routingProperties = []string{"topicHeader", "partitionIdHeader", "timestampHeader"}

// routingHeaders returns the headers by which the channels of a source, and their sinks, place an event.
func routingHeaders(a *topologies.Agent, source *topologies.Component) (names []string) {
	for _, to := range source.Channels {
		if channel, ok := a.Channel(to); ok {
			names = append(names, routingHeadersOf(channel)...)
		}
		for i := range a.Sinks {
			if slices.Contains(a.Sinks[i].Channels, to) {
				names = append(names, routingHeadersOf(&a.Sinks[i])...)
			}
		}
	}
	return names
}

func routingHeadersOf(c *topologies.Component) (names []string) {
	for property, value := range c.Settings.Values() {
		if slices.Contains(routingProperties, property) {
			names = append(names, strings.TrimSpace(value.Text))
		}
		for _, escape := range headerEscape.FindAllStringSubmatch(value.Text, -1) {
			names = append(names, escape[1])
		}
	}
	return names
}

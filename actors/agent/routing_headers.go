package agent

import (
	"regexp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/topologies"
)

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

package agent

import (
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/internal/recordfield"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// fieldsWanted says, by component, which fields of Kafka records it must tell from their headers.
// Other components make their events exactly as Flume does.
type fieldsWanted struct{ sources, channels map[string][]string }

func fieldsWantedIn(a *topologies.Agent) *fieldsWanted {
	w := &fieldsWanted{map[string][]string{}, map[string][]string{}}
	for _, c := range a.Sinks {
		columns, _ := c.Settings.Value("serializer.recordColumns")
		is := func(name, value string) bool {
			v, _ := c.Settings.Value(name)
			return strings.EqualFold(strings.TrimSpace(v.Text), value)
		}
		var names []string
		if is("documentId", "key") {
			names = append(names, "key")
		}
		if is("serializer", "body") || is("serializer.input", "registry") { // the topic says which context a schema id is of
			names = append(names, "topic")
		}
		for _, from := range c.Channels {
			if columns.Text != "" || c.Kind.Has(kinds.NeedsTopic) {
				w.channels[from] = recordfield.Names
			} else {
				w.channels[from] = slices.Concat(w.channels[from], names)
			}
		}
	}
	var fed []string
	for _, c := range a.Sources {
		for _, to := range c.Channels {
			w.sources[c.Name] = slices.Concat(w.sources[c.Name], w.channels[to])
		}
		fed = append(fed, c.Channels...)
	}
	for _, name := range fed { // such a channel only carries the events of its sources
		delete(w.channels, name)
	}
	return w
}

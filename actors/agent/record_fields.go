package agent

import (
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/internal/recordfield"
	"github.com/sluicehq/sluice/topologies"
)

// fieldsWanted says, by component, which fields of Kafka records it must tell from their headers.
// Other components make their events exactly as Flume does.
type fieldsWanted struct{ sources, channels map[string][]string }

func fieldsWantedIn(a *topologies.Agent) *fieldsWanted {
	w := &fieldsWanted{map[string][]string{}, map[string][]string{}}
	for _, c := range a.Sinks {
		columns, _ := c.Settings.Value("serializer.recordColumns")
		id, _ := c.Settings.Value("documentId")
		for _, from := range c.Channels {
			if columns.Text != "" {
				w.channels[from] = recordfield.Names
			} else if w.channels[from] == nil && strings.EqualFold(strings.TrimSpace(id.Text), "key") {
				w.channels[from] = []string{"key"}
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

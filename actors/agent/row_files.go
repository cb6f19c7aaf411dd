package agent

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/pipeline/stopreport"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// holdRowFiles counts the row files that no running sink will publish as held, and describes them.
// It follows findLeft. Under mu.
func (g *Agent) holdRowFiles() (unpublished error) {
	events, example := map[string]int64{}, map[string]string{}
	err := g.env.Kinds.Sinks.EachRowFile(g.env.Store, g.StateName(), func(state, location string, n int64) {
		if g.halted || g.uploader(state) == nil {
			events[state] += n
			example[state] = location
		}
	})
	if err != nil {
		g.env.Log.Warn("cannot look for the row files of removed sinks", "agent", g.name, "err", err)
	}
	var reasons []string
	for _, state := range slices.Sorted(maps.Keys(events)) {
		name := g.nameOf(kinds.Sink, state)
		c := stopped(name+" (row files)", "file")
		c.Durable, c.Size = true, events[state]
		c.Reason = fmt.Sprintf("%d events are in row files such as %s; run hdfs sink %s.%s here again to publish them", c.Size, example[state], g.name, name)
		g.env.Log.Warn("a removed sink left unpublished events", "reason", c.Reason)
		g.gone = append(g.gone, c)
		reasons = append(reasons, c.Reason)
	}
	if reasons == nil {
		return nil
	}
	return stopreport.UnpublishedError(strings.Join(reasons, "; "))
}

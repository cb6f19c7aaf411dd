package adminserver

import (
	"slices"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/sluicehq/sluice/actors/agent"
)

func TestOnlyAChannelWithCountsHasASizeInTheMetrics(t *testing.T) {
	for _, uncounted := range []bool{false, true} {
		c := agent.ChannelStatus{Stale: true, Uncounted: uncounted}
		samples := make(chan prometheus.Metric, 100)
		meter{samples}.channel([]string{"n1", "a1", "c1", "file"}, c)
		inFlume := slices.ContainsFunc(channelCounts(c), func(n flumeCount) bool { return n.name == "ChannelSize" })
		if len(samples) > 0 == uncounted || inFlume == uncounted {
			t.Errorf("uncounted is %v: %d samples, and a size in Flume's JSON is %v", uncounted, len(samples), inFlume)
		}
	}
}

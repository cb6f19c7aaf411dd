package agent_test

import (
	"testing"

	"github.com/sluicehq/sluice/actors/internal/channeltest"
)

func TestASilentChannelKeepsItsCounts(t *testing.T) {
	for _, kind := range []string{"memory", "file"} {
		n := channeltest.Open(t, t.TempDir())
		n.Tree.EnableFaults()
		g := start(t, n, readAgent(t, `
a1.sources = r1
a1.channels = c1
a1.sources.r1.type = org.apache.flume.source.StressSource
a1.sources.r1.maxTotalEvents = 50
a1.sources.r1.channels = c1
a1.channels.c1.capacity = 1000
a1.channels.c1.transactionCapacity = 100
a1.channels.c1.type = `+kind))
		// No status comes first, whose answer could stand in.
		r1, _ := g.Components.Source("r1")
		n.Until("the source has put all", func() bool { return r1.Tally().Put == 50 })
		resume, err := n.Tree.Pause("agent/a1/channel/c1")
		if err != nil {
			t.Fatal(err)
		}
		c := g.Report.Status().Channels[0]
		if !c.Stale || c.Uncounted || c.Size != 50 || c.PutSuccess != 50 || c.Ledger.Held != 50 || c.Capacity != 1000 {
			t.Errorf("a silent %s channel with 50 of 1000 events has the status %+v", kind, c)
		}
		resume()
		stop(g)
	}
}

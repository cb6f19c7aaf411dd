package agent_test

import (
	"testing"

	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestTheRareChannelsRunAsTheCommonOnes(t *testing.T) {
	tier.Slow(t)
	w := newWalk(t)
	for channel, durable := range map[string]bool{
		"type=jdbc maximum.capacity=7 db.type=DERBY":                      true,
		"type=org.apache.flume.channel.PseudoTxnMemoryChannel capacity=7": false,
	} {
		conf := map[string]string{}
		setAll(conf, "", "sources=r channels=c sources.r.type=seq sources.r.channels=c")
		setAll(conf, "channels.c.", channel)
		a := w.validated(conf)
		if a == nil {
			t.Fatalf("%s is refused", channel)
		}
		g, err := w.start(a)
		if err != nil {
			t.Fatal(err)
		}
		w.node.Until("the channel is full", func() bool { return g.Report.Status().Channels[0].Size == 7 })
		_, pinned := a.Pinned()
		if c := g.Report.Status().Channels[0]; c.Durable != durable || pinned != durable || c.Capacity != 7 {
			t.Errorf("%s: got %+v, pinned %v", channel, c, pinned)
		}
		w.stop(g)
	}
}

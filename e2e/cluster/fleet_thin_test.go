package cluster

import (
	"testing"

	"github.com/sluicehq/sluice/internal/client/stall/stalltest"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestHostsOnThinLinksTakeARolloutAndDeliverEveryLineOnce(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	const bytesPerSecond = 16_000
	f := newEdgeFleet(t, 1, "127.0.0.1")
	link := stalltest.NewProxy(t, f.join, bytesPerSecond)
	link.Down.Store(bytesPerSecond)
	f.join = link.Addr
	f.run(0, "", "deploy", f.topology())
	f.host("plain", "--label", "role=web").start().write(10_000)
	f.host("capped", "--label", "role=web", "--uplink-compress", "--uplink-rate", "64kbit").start().write(10_000)
	f.run(0, "", "deploy", f.topology("topic: lines}", "topic: lines}, flumeBatchSize: 50"), "--rollout", "1,100%", "--soak", "2s")
	f.run(0, "sink/out", "topology", "describe", "--node", "capped")
	if duplicates := f.awaitLines(); duplicates != 0 {
		t.Errorf("%d lines have arrived twice", duplicates)
	}
	f.awaitLedger()
	if conns := link.Conns.Load(); conns != 2 {
		t.Errorf("two hosts have made %d connections", conns)
	}
}

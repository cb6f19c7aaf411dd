package e2e

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/tier"
)

// catalogueChaos injects a fault that lasts until `sluice chaos heal`.
func catalogueChaos(m *member, fault ...string) {
	m.c.t.Helper()
	m.do(append(append([]string{"chaos"}, fault...), "--for", "10m", "--detach")...)
}

func TestCatalogueLossyAndSlowNetwork(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := newCluster(t, clusterSettings{})
	tr := c.begin(choices(t, 2770), "orders", 1, 3)
	m := c.nodes[1]
	catalogueKeepsLeader(tr, "5 % loss and 200 ms delay", func() {
		catalogueChaos(m, "drop", "--percent", "5")
		catalogueChaos(m, "delay", "--delay", "200ms")
		tr.flows(1000)
		m.do("chaos", "heal")
	})

	// So much loss may cause elections, but must lose no record.
	catalogueChaos(m, "drop", "--percent", "30")
	catalogueChaos(m, "delay", "--delay", "10ms", "--jitter", "490ms")
	time.Sleep(4 * time.Second)
	m.do("chaos", "heal")
	tr.heals()
	tr.judge()
	c.stopAll()
}

// The clock of each node in turn jumps an hour ahead, back, an hour behind, and back.
func TestCatalogueClockJumps(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := newCluster(t, clusterSettings{})
	c.create("orders", 3, 3, "message.timestamp.type", "LogAppendTime")
	c.create("payments", 1, 3)
	tr := c.writeTo(choices(t, 2771), "orders", 3, 3)
	g := newBilling(c)
	leave := g.joins("reader")
	defer leave()
	commit := openTransaction(c, "payments")
	c.create("clock", 3, 3, "message.timestamp.type", "LogAppendTime")
	for p := range int32(3) {
		for _, offset := range []time.Duration{time.Hour, -time.Hour} {
			m := c.leader("clock", p)
			catalogueChaos(m, "shift-clock", m.name(), "--offset="+offset.String())
			if shift := time.Until(catalogueAppendTime(c, "clock", p)); (shift - offset).Abs() > 10*time.Minute {
				t.Errorf("%s stamps records %v from now, want %v", m.name(), shift, offset)
			}
			tr.flows(300)
			m.do("chaos", "heal")
		}
	}
	commit() // its timeout is far shorter than a jump
	tr.judge()
	g.awaitAll(tr)
	leave()
	g.judge()
	c.stopAll()
}

// catalogueAppendTime writes a record, and returns the timestamp with which it is read.
func catalogueAppendTime(c *cluster, topic string, partition int32) time.Time {
	c.t.Helper()
	written := produceTo(c.t, c.newClient(), topic, partition+1, "now")
	reader := c.newClient(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().At(written.Offset)}}))
	ctx, cancel := context.WithTimeout(c.t.Context(), stillMax)
	defer cancel()
	fetches := reader.PollFetches(ctx)
	mustSucceed(c.t, fetches.Err())
	return fetches.Records()[0].Timestamp
}

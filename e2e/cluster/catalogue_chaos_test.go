package cluster

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// catalogueChaos injects a fault that lasts until `sluice chaos heal`.
func catalogueChaos(m *harness.Member, fault ...string) {
	m.C.T.Helper()
	m.Do(append(append([]string{"chaos"}, fault...), "--for", "10m", "--detach")...)
}

func TestCatalogueLossyAndSlowNetwork(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	tr := c.Begin(harness.Choices(t, 2770), "orders", 1, 3)
	m := c.Nodes[1]
	catalogueKeepsLeader(tr, "5 % loss and 200 ms delay", func() {
		catalogueChaos(m, "drop", "--percent", "5")
		catalogueChaos(m, "delay", "--delay", "200ms")
		tr.Flows(1000)
		m.Do("chaos", "heal")
	})

	// So much loss may cause elections, but must lose no record.
	catalogueChaos(m, "drop", "--percent", "30")
	catalogueChaos(m, "delay", "--delay", "10ms", "--jitter", "490ms")
	time.Sleep(4 * time.Second)
	m.Do("chaos", "heal")
	tr.Heals()
	tr.Judge()
	c.StopAll()
}

// The clock of each node in turn jumps an hour ahead, back, an hour behind, and back.
func TestCatalogueClockJumps(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	c.Create("orders", 3, 3, "message.timestamp.type", "LogAppendTime")
	c.Create("payments", 1, 3)
	tr := c.WriteTo(harness.Choices(t, 2771), "orders", 3, 3)
	g := harness.NewBilling(c)
	leave := g.Joins("reader")
	defer leave()
	commit := openTransaction(c, "payments")
	c.Create("clock", 3, 3, "message.timestamp.type", "LogAppendTime")
	for p := range int32(3) {
		for _, offset := range []time.Duration{time.Hour, -time.Hour} {
			m := c.Leader("clock", p)
			catalogueChaos(m, "shift-clock", m.Name(), "--offset="+offset.String())
			if shift := time.Until(catalogueAppendTime(c, "clock", p)); (shift - offset).Abs() > 10*time.Minute {
				t.Errorf("%s stamps records %v from now, want %v", m.Name(), shift, offset)
			}
			tr.Flows(300)
			m.Do("chaos", "heal")
		}
	}
	commit() // its timeout is far shorter than a jump
	tr.Judge()
	g.AwaitAll(tr)
	leave()
	g.Verify()
	c.StopAll()
}

// catalogueAppendTime writes a record, and returns the timestamp with which it is read.
func catalogueAppendTime(c *harness.Cluster, topic string, partition int32) time.Time {
	c.T.Helper()
	written := harness.ProduceTo(c.T, c.NewClient(), topic, partition+1, "now")
	reader := c.NewClient(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().At(written.Offset)}}))
	ctx, cancel := context.WithTimeout(c.T.Context(), harness.StillMax)
	defer cancel()
	fetches := reader.PollFetches(ctx)
	harness.Must(c.T, fetches.Err())
	return fetches.Records()[0].Timestamp
}

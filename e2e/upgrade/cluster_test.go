package upgrade

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/check"
	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/e2e/tier"
)

// Three nodes of a release are upgraded one at a time, under producers and a consumer
// group. At each stage the mixed cluster is administered and runs transactions.
func TestARollingUpgradeFromTheReleaseLosesNothing(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	harness.ForEachRelease(t, rollingUpgrade)
}

func rollingUpgrade(t *testing.T, from harness.Release) {
	released := from.Wrap(t)
	c := harness.PrepareCluster(t, harness.ClusterSettings{})
	harness.Describes.Store(t.Name(), c.Describe)
	for _, m := range c.Nodes[1:] {
		m.Wrap = released
	}
	rnd := harness.Choices(t, 1500)
	order := rnd.Perm(3)
	if !from.First {
		for _, m := range c.Nodes[1:] {
			harness.NewKeyFile(t, m.Data+".keys")
			m.Args = append(m.Args, "--encryption-key-file", m.Data+".keys")
		}
		last := c.Nodes[1+order[2]]
		last.Args = append(last.Args, "--cluster-lines", "any")
	}
	c.StartAll()
	tr := c.Begin(rnd, "orders", 6, 3)
	group := harness.NewBilling(c)
	leave := group.Joins("reader")
	defer leave()

	for stage, i := range order {
		m := c.Nodes[1+i]
		topic := fmt.Sprintf("stage%d", stage)
		c.Create(topic, 3, 3)
		// Half of the transactions run while the node is replaced.
		var ended atomic.Int32
		halfway, done := make(chan struct{}), make(chan struct{})
		w := check.Workload{
			Seeds: c.Seeds(), Topic: topic, Partitions: 3, Writers: 3, Transactions: 120, RecordsMax: 6, Abort: 0.25,
			Timeout: 20 * time.Second, Seed: rnd.Uint64(), Options: harness.Patient(),
			Ended: func(int) {
				if ended.Add(1) == 60 {
					close(halfway)
				}
			},
		}
		go func() {
			defer close(done)
			t.Run("transactions while "+m.Name()+" is upgraded", func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), 3*harness.StillMax)
				defer cancel()
				harness.Transact(t, ctx, w, func() {}, func() string { return "" }, func() string { return "" })
			})
		}()
		select {
		case <-halfway:
		case <-done:
		}
		m.Stop()
		tr.Heals()
		m.Wrap = nil
		if stage == 1 {
			m.Args = append(m.Args, "--cluster-lines", "any")
		}
		m.Start()
		<-done
		c.AwaitInSync("orders", 6, 3)
		// The last old node offers direct connections, which only a node that opts in takes up.
		if stage == 1 {
			harness.Until(t, "the old and the new node are connected directly", func() bool { return m.DirectPeers() == 1 })
		} else if !slices.Contains(m.Args, "--cluster-lines") {
			m.ListensOn(m.Kafka, m.HTTP, m.Listen)
		}

		// Every node, old or new, must apply what the new one decides or forwards.
		m.Do("topic", "alter", topic, "--config", "retention.ms=86400000")
		m.Do("scale", "topic", topic, "--partitions", "4")
		c.AwaitInSync(topic, 4, 3)
		for _, asked := range c.Nodes[1:] {
			asked.Do("cluster", "health", "--wait", harness.StillMax.String())
		}
		tr.Flows(300)
	}
	tr.Judge()

	ends, err := c.Admin().ListEndOffsets(t.Context(), "orders")
	if err != nil {
		t.Fatal(err)
	}
	total := 0
	for _, end := range ends["orders"] {
		total += int(end.Offset)
	}
	harness.Until(t, fmt.Sprintf("the group has read all %d records", total), func() bool {
		group.Mu.Lock()
		defer group.Mu.Unlock()
		return len(group.Seen) == total
	})
	leave()
	c.StopAll()
}

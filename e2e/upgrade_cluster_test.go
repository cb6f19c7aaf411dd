package e2e

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/check"
)

// Three nodes of the release are upgraded one at a time, under producers and a consumer
// group. At each stage the mixed cluster is administered and runs transactions.
func TestARollingUpgradeFromTheReleaseLosesNothing(t *testing.T) {
	long(t)
	t.Parallel()
	released := asReleased(t)
	c := prepareCluster(t, clusterSettings{})
	describes.Store(t.Name(), c.describe)
	for _, m := range c.nodes[1:] {
		m.wrap = released
	}
	c.startAll()
	rnd := choices(t, 1500)
	tr := c.begin(rnd, "orders", 6, 3)
	group := newBilling(c)
	leave := group.joins("reader")
	defer leave()

	for stage, i := range rnd.Perm(3) {
		m := c.nodes[1+i]
		topic := fmt.Sprintf("stage%d", stage)
		c.create(topic, 3, 3)
		// Half of the transactions run while the node is replaced.
		var ended atomic.Int32
		halfway, done := make(chan struct{}), make(chan struct{})
		w := check.Workload{
			Seeds: c.seeds(), Topic: topic, Partitions: 3, Writers: 3, Transactions: 120, RecordsMax: 6, Abort: 0.25,
			Timeout: 20 * time.Second, Seed: rnd.Uint64(), Options: patient(),
			Ended: func(int) {
				if ended.Add(1) == 60 {
					close(halfway)
				}
			},
		}
		go func() {
			defer close(done)
			t.Run("transactions while "+m.name()+" is upgraded", func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), 3*stillMax)
				defer cancel()
				transact(t, ctx, w, func() {}, func() string { return "" }, func() string { return "" })
			})
		}()
		select {
		case <-halfway:
		case <-done:
		}
		m.stop()
		tr.heals()
		m.wrap = nil
		if stage == 1 {
			m.args = append(m.args, "--cluster-lines", "any")
		}
		m.start()
		<-done
		c.awaitInSync("orders", 6, 3)
		// The release connects directly by default, and so only to a node that opts in.
		if stage == 1 {
			until(t, "the old and the new node are connected directly", func() bool { return m.directPeers() == 1 })
		} else {
			m.listensOn(m.kafka, m.http, m.listen)
		}

		// Every node, old or new, must apply what the new one decides or forwards.
		m.do("topic", "alter", topic, "--config", "retention.ms=86400000")
		m.do("scale", "topic", topic, "--partitions", "4")
		c.awaitInSync(topic, 4, 3)
		for _, asked := range c.nodes[1:] {
			asked.do("cluster", "health", "--wait", stillMax.String())
		}
		tr.flows(300)
	}
	tr.judge()

	ends, err := c.admin().ListEndOffsets(t.Context(), "orders")
	if err != nil {
		t.Fatal(err)
	}
	total := 0
	for _, end := range ends["orders"] {
		total += int(end.Offset)
	}
	until(t, fmt.Sprintf("the group has read all %d records", total), func() bool {
		group.mu.Lock()
		defer group.mu.Unlock()
		return len(group.seen) == total
	})
	leave()
	c.stopAll()
}

package e2e

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/check"
)

// Three nodes of a release are upgraded one at a time, under producers and a consumer
// group. At each stage the mixed cluster is administered and runs transactions.
func TestARollingUpgradeFromTheReleaseLosesNothing(t *testing.T) {
	long(t)
	t.Parallel()
	forEachRelease(t, rollingUpgrade)
}

func rollingUpgrade(t *testing.T, from release) {
	released := from.wrap(t)
	c := prepareCluster(t, clusterSettings{})
	describes.Store(t.Name(), c.describe)
	for _, m := range c.nodes[1:] {
		m.wrap = released
	}
	rnd := choices(t, 1500)
	order := rnd.Perm(3)
	if !from.first {
		for _, m := range c.nodes[1:] {
			newKeyFile(t, m.data+".keys")
			m.args = append(m.args, "--encryption-key-file", m.data+".keys")
		}
		last := c.nodes[1+order[2]]
		last.args = append(last.args, "--cluster-lines", "any")
	}
	c.startAll()
	tr := c.begin(rnd, "orders", 6, 3)
	group := newBilling(c)
	leave := group.joins("reader")
	defer leave()

	for stage, i := range order {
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
		// The last old node offers direct connections, which only a node that opts in takes up.
		if stage == 1 {
			until(t, "the old and the new node are connected directly", func() bool { return m.directPeers() == 1 })
		} else if !slices.Contains(m.args, "--cluster-lines") {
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

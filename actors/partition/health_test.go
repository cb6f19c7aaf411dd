package partition_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/internal/partitiontest"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestRecordsThatAreNotCommittedAreStalledWork(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	c := newCluster(t, 3)
	c.start(orders, c.nodes)
	c.produce(orders, batch("before"))
	lead, r := c.leader(orders)
	stalled := func() bool {
		r.Check(partition.Checkup{})
		for range 10 {
			lead.tree.Check()
		}
		return strings.Contains(fmt.Sprint(lead.tree.Problems()), "is stalled committing records")
	}
	if stalled() {
		t.Error("an idle leader is stalled")
	}
	func() {
		c.wires.mu.Lock()
		defer c.wires.mu.Unlock()
		r.Append(partition.Append{Batch: batch("x"), LeaderEpoch: -1, MarkerCoordinatorEpoch: -1, Done: func(partition.Appended) {}})
		c.until("the leader is stalled", stalled)
	}()
	c.until("the stall ends", func() bool { return !stalled() })
}

func TestCompactionThatFailsIsStalledWork(t *testing.T) {
	tier.Medium(t)
	n := newNode(t, t.TempDir())
	r := n.start(orders, func(env *partition.Env) { env.TendEvery = 10 * time.Millisecond })
	for range 4 {
		mustProduce(t, r, old("a", strings.Repeat("x", 20<<10)))
	}
	if err := n.store.FindLog(partition.LogName(r.TopicID(), orders.Index)).Corrupt(1); err != nil {
		t.Fatal(err)
	}
	setPolicy := func(policy string) {
		c := parseConfig(t, map[string]string{"cleanup.policy": policy, "segment.ms": "1", "min.cleanable.dirty.ratio": "0"})
		r.Configure(c)
	}
	setPolicy("compact")
	partitiontest.AwaitStall(t, n.tree, "compacting")
	setPolicy("delete")
	partitiontest.AwaitStall(t, n.tree, "")
}

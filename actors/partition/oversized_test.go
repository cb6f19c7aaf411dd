package partition_test

import (
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/partition/partitiontest"
	"github.com/sluicehq/sluice/e2e/tier"
)

func TestAMoveThatWaitsForAnOversizedBatchIsStalledWork(t *testing.T) {
	tier.Long(t)
	c := newCluster(t, 2)
	c.start(orders, c.nodes[:1])
	lead, r := c.leader(orders)
	// A coordinator's batch passes the limit, as any does on a standalone node.
	r.Append(partition.Append{
		Batch: batch(strings.Repeat("x", frameMax)), Origin: partition.Coordinator,
		LeaderEpoch: -1, MarkerCoordinatorEpoch: -1, Done: func(partition.Appended) {},
	})
	c.until("the batch is committed", func() bool { return r.HighWatermark() == 1 })
	c.join(orders, c.nodes[1])
	r.Target([]uint64{1, 2}, func(error) {})
	partitiontest.AwaitStall(t, lead.tree, "copying to a new replica: a batch is too large")
	c.target(orders, 1)
	partitiontest.AwaitStall(t, lead.tree, "")
}

package partition_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/internal/partitiontest"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
)

func (c *cluster) awaitBatch(m *member, want record.Batch) {
	c.t.Helper()
	r, _ := m.replica(orders)
	c.until("the replica has the batch", func() bool {
		got, err := r.Read(0, 1, 1, nil)
		return err == nil && bytes.Equal(got, want)
	})
}

func TestAMoveCopiesAnOversizedBatch(t *testing.T) {
	tier.Long(t)
	c := newCluster(t, 2)
	c.start(orders, c.nodes[:1])
	lead, r := c.leader(orders)
	// A coordinator's batch passes the limit, as any does on a standalone node.
	large := batch(strings.Repeat("x", frameMax))
	r.Append(partition.Append{
		Batch: large, Origin: partition.Coordinator,
		LeaderEpoch: -1, MarkerCoordinatorEpoch: -1, Done: func(partition.Appended) {},
	})
	c.until("the batch is committed", func() bool { return r.HighWatermark() == 1 })
	c.join(orders, c.nodes[1])
	c.target(orders, 1, 2)
	c.awaitBatch(c.nodes[1], large)
	partitiontest.AwaitStall(t, lead.tree, "")
}

func TestAMirrorTakesAnOversizedBatch(t *testing.T) {
	tier.Long(t)
	c := newCluster(t, 2)
	c.start(orders, c.nodes, func(e *partition.Env) { e.Config.Mirror = partition.MirrorCopying })
	large := batch(strings.Repeat("x", frameMax))
	record.SetLeaderEpoch(large, -1)
	copyIt := func() error {
		_, r := c.leader(orders)
		return partition.MirrorRef{Ref: r, Epoch: r.LeaderEpoch()}.Copy(t.Context(), 0, []record.Batch{large}, 1)
	}
	c.until("the batch is copied", func() bool {
		_, r := c.leader(orders)
		return r.HighWatermark() == 1 || copyIt() == nil
	})
	for _, m := range c.nodes {
		c.awaitBatch(m, large)
	}
}

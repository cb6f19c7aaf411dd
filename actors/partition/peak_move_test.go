package partition_test

import (
	"slices"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestAMovedReplicaGetsItsLeadersPeak(t *testing.T) {
	tier.Medium(t)
	c := newCluster(t, 2)
	c.start(orders, c.nodes[:1])
	c.produce(orders, batch(slices.Repeat([]string{"a"}, 2000)...))
	_, r := c.leader(orders)
	if err := r.Tier().SetPeak(t.Context(), 7); err != nil { // as if those had taken hours
		t.Fatal(err)
	}
	c.produce(orders, batch("b"))
	trimmed := make(chan error, 1)
	r.DeleteRecords(c.produce(orders, batch("c")), func(_ record.Offset, err error) { trimmed <- err })
	if err := <-trimmed; err != nil {
		t.Fatal(err)
	}
	c.join(orders, c.nodes[1])
	c.target(orders, 2)
	if moved, _ := c.nodes[1].replica(orders); moved.Peak() != 7 {
		t.Errorf("the peak is %d after a move, want 7", moved.Peak())
	}
}

package partition_test

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// thirdIsFull reports node 3 as full until it is cleared.
type thirdIsFull struct{ cleared atomic.Bool }

func (d *thirdIsFull) Full() []uint64 {
	if d.cleared.Load() {
		return nil
	}
	return []uint64{3}
}

func (*thirdIsFull) Reachable(uint64) bool { return true }

func TestALeaderKeepsItsBacklogFromAFullFollowerUntilItHasSpace(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := newCluster(t, 3)
	disks := new(thirdIsFull)
	const partitions = 2
	start := func(on []*member) {
		for i := range int32(partitions) {
			c.start(partition.ID{Topic: "orders", Index: i}, on, func(e *partition.Env) { e.Founders, e.Disks = []uint64{1, 2, 3}, disks })
		}
	}
	start(c.nodes[:2])
	for i := range int32(partitions) {
		c.produce(partition.ID{Topic: "orders", Index: i}, batch(strings.Repeat("x", 300<<10))) // a message of its own
	}
	start(c.nodes[2:]) // its store has room, so it would keep whatever is sent
	full := c.nodes[2]

	c.until("the full follower has answered many heartbeats", func() bool { return full.exchange.Figures().Messages > 20*partitions })
	for _, r := range full.refs {
		if end := r.LogEnd(); end != 0 {
			t.Errorf("%s: the full follower was sent %d records", r.ID(), end)
		}
	}

	disks.cleared.Store(true)
	for _, r := range full.refs {
		c.until("the follower has caught up and is in the ISR", func() bool {
			_, leader := c.leader(r.ID())
			return r.HighWatermark() == 1 && len(leader.InSync()) == 3
		})
	}
}

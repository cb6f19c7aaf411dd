package cluster

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/check"
	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// Transactions over several partitions of three nodes stay whole while the nodes
// are killed or paused in turn, those that coordinate and those that lead; and none hangs.
func TestTransactionsOfThreeNodesAreWholeWhileNodesAreKilled(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	rnd := harness.Choices(t, 2200)
	c.Create("payments", 5, 3)
	kills := harness.Disturb(100, func(int) {
		m := c.Nodes[1+rnd.IntN(3)]
		if rnd.IntN(4) == 0 { // it wakes up, and believes that it still coordinates
			m.Pause()
			time.Sleep(time.Duration(1500+rnd.IntN(1500)) * time.Millisecond)
			m.Resume()
		} else {
			m.Kill()
			time.Sleep(time.Duration(rnd.IntN(1000)) * time.Millisecond)
			m.Start()
		}
		c.AwaitInSync("payments", 5, 3)
	})
	w := check.Workload{
		Seeds: c.Seeds(), Topic: "payments", Partitions: 5, Writers: 8, Transactions: harness.Times(300, 600, 20_000), RecordsMax: 6, Abort: 0.25,
		Timeout: 20 * time.Second, Seed: rnd.Uint64(), Options: harness.Patient(), Ended: func(int) { kills.Ended() },
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Duration(harness.Times(3, 5, 50))*time.Minute)
	defer cancel()
	harness.Transact(t, ctx, w, kills.Calm, func() string { return fmt.Sprintf("%d kills and pauses", kills.Count) }, func() string { return "" })
	if kills.Count == 0 {
		t.Error("no node was killed")
	}
	c.StopAll()
}

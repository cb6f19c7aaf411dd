package e2e

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/check"
)

// Transactions over several partitions of three nodes stay whole while the nodes
// are killed or paused in turn, those that coordinate and those that lead; and none hangs.
func TestTransactionsOfThreeNodesAreWholeWhileNodesAreKilled(t *testing.T) {
	long(t)
	t.Parallel()
	c := newCluster(t, clusterSettings{})
	rnd := choices(t, 2200)
	c.create("payments", 5, 3)
	kills := disturb(100, func(int) {
		m := c.nodes[1+rnd.IntN(3)]
		if rnd.IntN(4) == 0 { // it wakes up, and believes that it still coordinates
			m.pause()
			time.Sleep(time.Duration(1500+rnd.IntN(1500)) * time.Millisecond)
			m.resume()
		} else {
			m.kill()
			time.Sleep(time.Duration(rnd.IntN(1000)) * time.Millisecond)
			m.start()
		}
		c.awaitInSync("payments", 5, 3)
	})
	w := check.Workload{
		Seeds: c.seeds(), Topic: "payments", Partitions: 5, Writers: 8, Transactions: times(300, 600, 20_000), RecordsMax: 6, Abort: 0.25,
		Timeout: 20 * time.Second, Seed: rnd.Uint64(), Options: patient(), Ended: func(int) { kills.ended() },
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Duration(times(3, 5, 50))*time.Minute)
	defer cancel()
	transact(t, ctx, w, kills.calm, func() string { return fmt.Sprintf("%d kills and pauses", kills.count) }, func() string { return "" })
	if kills.count == 0 {
		t.Error("no node was killed")
	}
	c.stopAll()
}

package e2e

import (
	"slices"
	"testing"
	"time"
)

// One node of four never comes back. After a while, and not before, the others have
// all that it had, and can do without one more.
func TestTheReplicasOfANodeThatStaysDeadAreMadeAnew(t *testing.T) {
	onlyAtFullCounts(t)
	t.Parallel()
	const lostAfter = 15 * time.Second
	c := newCluster(t, clusterSettings{nodes: 4, args: []string{"--cluster-lost-after", lostAfter.String()}})
	c.nodes[1].do("cluster", "health", "--wait", "60s")
	rnd := choices(t, 2170)
	tr := c.begin(rnd, "orders", 8, 3)
	tr.flows(3000)
	dead, before := c.leader("orders", rnd.Int32N(8)), c.holds("orders")
	from := time.Now()
	dead.kill()
	until(t, "replicas begin to move", func() bool { return !slices.Equal(c.holds("orders"), before) })
	if took := time.Since(from); took < lostAfter {
		t.Errorf("replicas move %v after %s was killed, want %v at least", took, dead.name(), lostAfter)
	}
	until(t, "no replica is on "+dead.name(), func() bool { return c.others(dead)[0].standings()[dead.number].Replicas == 0 })
	c.awaitInSync("orders", 8, 3)
	t.Logf("%d replicas are made anew %d ms after the kill", before[dead.number], time.Since(from).Milliseconds())
	tr.heals()
	tr.gap(dead.name()+" stays dead", killGap)

	second := c.others(dead)[rnd.IntN(3)]
	tr.load.Mark()
	second.kill()
	tr.flows(300)
	tr.heals()
	tr.gap("kill -9 of a second node", killGap)
	until(t, "the two that are left can change the metadata", func() bool {
		return c.others(dead, second)[0].standings()[second.number].State == "fenced"
	})
	second.start()
	tr.judge()
	c.stopAll()
}

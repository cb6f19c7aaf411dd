package cluster

import (
	"slices"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/e2e/tier"
)

// One node of four never comes back. After a while, and not before, the others have
// all that it had, and can do without one more.
func TestTheReplicasOfANodeThatStaysDeadAreMadeAnew(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	const lostAfter = 15 * time.Second
	c := harness.NewCluster(t, harness.ClusterSettings{Nodes: 4, Args: []string{"--cluster-lost-after", lostAfter.String()}})
	c.Nodes[1].Do("cluster", "health", "--wait", "60s")
	rnd := harness.Choices(t, 2170)
	tr := c.Begin(rnd, "orders", 8, 3)
	tr.Flows(3000)
	dead, before := c.Leader("orders", rnd.Int32N(8)), holds(c, "orders")
	from := time.Now()
	dead.Kill()
	harness.Until(t, "replicas begin to move", func() bool { return !slices.Equal(holds(c, "orders"), before) })
	if took := time.Since(from); took < lostAfter {
		t.Errorf("replicas move %v after %s was killed, want %v at least", took, dead.Name(), lostAfter)
	}
	harness.Until(t, "no replica is on "+dead.Name(), func() bool { return standings(c.Others(dead)[0])[dead.Number].Replicas == 0 })
	c.AwaitInSync("orders", 8, 3)
	t.Logf("%d replicas are made anew %d ms after the kill", before[dead.Number], time.Since(from).Milliseconds())
	tr.Heals()
	tr.Gap(dead.Name()+" stays dead", killGap)

	second := c.Others(dead)[rnd.IntN(3)]
	tr.Load.Mark()
	second.Kill()
	tr.Flows(300)
	tr.Heals()
	tr.Gap("kill -9 of a second node", killGap)
	harness.Until(t, "the two that are left can change the metadata", func() bool {
		return standings(c.Others(dead, second)[0])[second.Number].State == "fenced"
	})
	second.Start()
	tr.Judge()
	c.StopAll()
}

package cluster

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// coordinator is the node that coordinates a group.
func coordinator(c *harness.Cluster, group string) *harness.Member {
	c.T.Helper()
	var node int32
	harness.Until(c.T, "the group has a coordinator", func() bool {
		found := c.Admin().FindGroupCoordinators(c.T.Context(), group)
		node = found[group].NodeID
		return found.Error() == nil && node > 0
	})
	return c.Nodes[node]
}

// A group reads while its members come and go, and the node that coordinates it is
// killed again and again: it reads everything, no partition has two owners at once,
// and no committed offset goes back.
func TestAGroupReadsEverythingWhileItsCoordinatorIsKilled(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	rnd := harness.Choices(t, 2140)
	tr := c.Begin(rnd, "orders", 6, 3)
	g := harness.NewBilling(c)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var watching sync.WaitGroup
	watching.Go(func() { g.Watch(ctx) })
	var members []func()
	for i := range 3 {
		members = append(members, g.Joins(fmt.Sprint("member ", i)))
	}
	for i := range harness.Times(2, 3, 30) {
		m := coordinator(c, "billing")
		m.Kill()
		members = append(members, g.Joins(fmt.Sprint("member ", 3+i)))
		tr.Flows(500)
		m.Start()
		members[0]()
		members = members[1:]
		c.AwaitInSync("orders", 6, 3)
	}
	tr.Judge()
	g.AwaitAll(tr)
	for _, leave := range members {
		leave()
	}
	stop()
	watching.Wait()
	g.Verify()
	c.StopAll()
}

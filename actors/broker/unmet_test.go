package broker_test

import (
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/broker/brokertest"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestAMajorityOnSnapshotsIsRecognizedAfterItHasRunAndRestarted(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := brokertest.StartCluster(t, "", "", "")
	id := createOrdersOn(t, c, 1, 2, 3)
	restart := func(stopped func(node int32)) {
		c.Stop(1)
		c.Stop(2)
		for _, node := range []int32{1, 2} {
			stopped(node)
			c.Start(node)
		}
	}
	snapshots := map[int32]string{}
	restart(func(node int32) { snapshots[node] = c.Copy(node) })
	appendTo(t, c.Nodes[3], id, "newer")
	awaitTexts(t, c, id, "newer", 1, 2, 3)
	c.Stop(3)

	restart(func(node int32) { c.Restore(node, snapshots[node]) })
	for range 200 { // more transactions than node 3 has heard of
		appendTo(t, c.Nodes[1], id, "older")
	}
	restart(func(int32) {})
	c.Start(3)
	eventually(t, "node 3 says that it has the newer state", func() bool {
		return strings.Contains(c.Nodes[3].Registrar.Obstacle(), "The newer state is on")
	})
}

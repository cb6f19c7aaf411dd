package broker_test

import (
	"testing"

	"github.com/sluicehq/sluice/actors/broker/brokertest"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// Two nodes may both be known to the cluster, and ready, before they have met.
func TestClientsAreToldOfANodeUntilItIsKnownToBeGone(t *testing.T) {
	tier.Slow(t)
	c := brokertest.StartCluster(t, "", "", "")
	makeTopic(t, c, "orders", 1)
	image := c.Nodes[1].Catalog.Controller().Image()
	three, _ := image.Broker(3)
	eventually(t, "1 and 3 have met", func() bool { return c.Nodes[1].Leaders.Reachable(image, 3) })
	c.Stop(3)
	eventually(t, "who has seen a node go does not name it", func() bool { return !c.Nodes[1].Leaders.Named(image)(three) })

	c.Stop(2)
	c.Start(2)
	eventually(t, "1 and 2 have met", func() bool { return c.Nodes[2].Leaders.Reachable(image, 1) })
	if !c.Nodes[2].Leaders.Named(image)(three) {
		t.Error("a node that is alive by the metadata is not named by one that has yet to meet it")
	}
	if three.State = controller.Fenced; c.Nodes[2].Leaders.Named(image)(three) {
		t.Error("a node that is fenced is named by one that has never met it")
	}
}

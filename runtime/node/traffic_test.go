package node_test

import (
	"fmt"
	"testing"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// An alarm goes by them: one for a node that was removed would never end, and one that
// was down before this node started would be missed.
func TestThePeersOfANodeAreTheOtherMembersOfItsCluster(t *testing.T) {
	tier.Slow(t)
	one := member(t, "n1", t.TempDir())
	defer stop(t, one)
	two := member(t, "n2", t.TempDir(), "nats://"+one.Cluster.ClusterAddr())
	defer stop(t, two)
	control := one.Cluster.Broker().Catalog.Controller()
	if _, err := control.RegisterBroker(soon(t), controller.Broker{Node: 3, Name: "n3", Listeners: controller.NoListeners}); err != nil {
		t.Fatal(err)
	}
	peers := func() string {
		up := map[string]bool{}
		for _, p := range one.Reporter.Traffic(t.Context()).Peers {
			up[p.Node] = p.Up
		}
		return fmt.Sprint(up)
	}
	until(t, "one that is heard, and one that never was", func() bool { return peers() == "map[n2:true n3:false]" })
	for _, node := range []int32{2, 3} {
		if err := control.Drain(soon(t), controller.Drain{Node: node, Remove: true}); err != nil {
			t.Fatal(err)
		}
	}
	until(t, "none, when both are removed", func() bool { return peers() == "map[]" })
}

package broker_test

import (
	"slices"
	"testing"

	"github.com/sluicehq/sluice/actors/broker/brokertest"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// A record that only the leader and the third voter have must outlive the leader, and the third
// voter, which alone can win that election, must not stay the leader.
func TestAThirdVoterKeepsWhatTheOtherReplicaHasMissed(t *testing.T) {
	tier.Slow(t)
	c := brokertest.StartCluster(t, "", "", "")
	three := "3" // above the replication factor, which caps it
	announce(t, c.Nodes[1].Broker, controller.NewTopic{
		Name: "orders", Partitions: -1, Factor: -1, Replicas: map[int32][]int32{0: {1, 2}}, Configs: map[string]*string{"min.insync.replicas": &three},
	})
	id, third := partition.ID{Topic: "orders"}, c.Nodes[3]
	appendTo(t, c.Nodes[1], id, "on all")
	var ref partition.Ref
	eventually(t, "the third voter has a copy", func() bool {
		var err error
		ref, err = third.Catalog.Partition(id)
		return err == nil && ref.HighWatermark() == 1
	})
	if got := ref.Config().MinInSync; got != 2 {
		t.Errorf("min.insync.replicas is %d, want 2", got)
	}

	c.Kill(2)
	appendTo(t, c.Nodes[1], id, "not on node 2")
	c.Kill(1)
	c.Start(2)
	eventually(t, "the other replica leads", func() bool {
		node, _, ok := third.Leaders.Leader(id)
		return ok && node == 2
	})
	appendTo(t, third, id, "without node 1")
	leader, err := c.Nodes[2].Catalog.Partition(id)
	if err != nil {
		t.Fatal(err)
	}
	got, err := recordsOf(leader)
	// An append whose leader changes is repeated.
	if want := []string{"on all", "not on node 2", "without node 1"}; err != nil || !slices.Equal(slices.Compact(got), want) {
		t.Errorf("records %q (%v), want %q", got, err, want)
	}
}

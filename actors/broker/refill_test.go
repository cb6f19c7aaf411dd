package broker_test

import (
	"slices"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/broker/brokertest"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// quiescentAfter is ample for a leader that a returning node has woken to fall silent again.
// If it has not, the test proves less, and still passes.
const quiescentAfter = 3 * time.Second

// The log of such a replica names no node that still has the partition, and the leader is quiescent.
func TestAnEmptyOrStaleReplicaIsRefilledAfterItsPartitionMoved(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, disk := range []string{"empty", "stale"} {
		t.Run(disk, func(t *testing.T) {
			t.Parallel()
			c := brokertest.StartCluster(t, "", "", "")
			c.Add(4, "")
			id := partition.ID{Topic: "orders"}
			announce(t, c.Nodes[1].Broker, controller.NewTopic{Name: id.Topic, Partitions: -1, Factor: -1, Replicas: map[int32][]int32{0: {1, 4}}})
			appendTo(t, c.Nodes[1], id, "deleted")
			old := c.Copy(4)
			send(t, c, id.Topic, 2, 3, 4)
			arrives(t, c, id.Topic, 2, 3, 4)
			appendTo(t, c.Nodes[1], id, "kept")
			trim(t, c, id, 1)
			awaitReplica(t, c.Nodes[4], id, "it has the trim", func(r partition.Ref) bool { return r.LogStart() == 1 })
			eventually(t, "another node leads", func() bool {
				_ = c.Nodes[2].Balancer.Elect(within(t), id, 2) // the result is what counts
				node, _, _ := c.Nodes[2].Leaders.Leader(id)
				return node == 2
			})

			c.Stop(4)
			if c.Restore(4, old); disk == "empty" {
				c.Replace(4)
			}
			c.Start(4)
			resume := c.Nodes[4].Hold("metadata-reconciler")
			if err := c.Nodes[4].Registrar.AwaitCluster(within(t)); err != nil {
				t.Fatal(err)
			}
			<-time.After(quiescentAfter)
			resume()

			awaitReplica(t, c.Nodes[4], id, "it is refilled", func(r partition.Ref) bool { return r.Serves() && r.HighWatermark() == 2 })
			eventually(t, "it is in sync", func() bool {
				_, _, inSync, _ := c.Nodes[1].Leaders.Leadership(id)
				return slices.Contains(inSync, 4)
			})
		})
	}
}

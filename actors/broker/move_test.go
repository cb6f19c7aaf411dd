package broker_test

import (
	"slices"
	"testing"

	"github.com/sluicehq/sluice/actors/broker/brokertest"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
)

// send has the first partition of a topic go to nodes; to none: back to where it was.
func send(t *testing.T, c *brokertest.Cluster, topic string, nodes ...int32) {
	t.Helper()
	results, err := c.Nodes[1].Controller().MoveReplicas(within(t), []controller.Placement{{Topic: topic, Replicas: nodes}})
	if err != nil || results[0].Err != nil {
		t.Fatal(err, results)
	}
}

// arrives waits until the first partition of a topic is on one node, and on no other.
func arrives(t *testing.T, c *brokertest.Cluster, topic string, node int32) {
	t.Helper()
	for n, is := range c.Nodes {
		eventually(t, "the move is settled", func() bool {
			known, _ := is.Controller().Image().Topic(topic)
			_, err := is.Partition(partition.ID{Topic: topic})
			return slices.Equal(known.Partitions[0].Nodes(), []int32{node}) && (err == nil) == (n == node)
		})
	}
}

func TestAMoveThatIsGivenUpHalfWayLosesNothing(t *testing.T) {
	for name, way := range map[string]struct {
		instead []int32
		end     int32
	}{"cancelled": {nil, 1}, "redirected": {[]int32{2}, 2}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := brokertest.StartCluster(t, "", "", "")
			id := partition.ID{Topic: "orders"}
			makeTopic(t, c, id.Topic, 1)
			send(t, c, id.Topic, 1)
			arrives(t, c, id.Topic, 1)
			appendTo(t, c.Nodes[1], id, "before")

			resume := c.Nodes[3].HoldMoves()
			send(t, c, id.Topic, 3)
			eventually(t, "the new node leads", func() bool {
				ref, err := c.Nodes[3].Partition(id)
				return err == nil && ref.Leading()
			})
			send(t, c, id.Topic, way.instead...)
			makeTopic(t, c, "later", 1) // all have heard of the new way
			appendTo(t, c.Nodes[1], id, "between")
			resume()

			arrives(t, c, id.Topic, way.end)
			appendTo(t, c.Nodes[1], id, "after")
			ref, _ := c.Nodes[way.end].Partition(id)
			if got := texts(ref); got != "before between after" {
				t.Errorf("the partition has %q, want all three records", got)
			}
		})
	}
}

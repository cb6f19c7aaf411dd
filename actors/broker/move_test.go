package broker_test

import (
	"slices"
	"testing"

	"github.com/sluicehq/sluice/actors/broker/brokertest"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// send has the first partition of a topic go to nodes; to none: back to where it was.
func send(t *testing.T, c *brokertest.Cluster, topic string, nodes ...int32) {
	t.Helper()
	results, err := c.Nodes[max(1, c.Nodes[1].Leaders.ControllerNode())].Catalog.Controller().MoveReplicas(within(t), []controller.Placement{{Topic: topic, Replicas: nodes}})
	if err != nil || results[0].Err != nil {
		t.Fatal(err, results)
	}
}

// arrives waits until the first partition of a topic is on these nodes, and on no other.
func arrives(t *testing.T, c *brokertest.Cluster, topic string, nodes ...int32) {
	t.Helper()
	for n, is := range c.Nodes {
		eventually(t, "the move is settled", func() bool {
			known, _ := is.Catalog.Controller().Image().Topic(topic)
			_, err := is.Catalog.Partition(partition.ID{Topic: topic})
			return slices.Equal(known.Partitions[0].Nodes(), nodes) &&
				known.Partitions[0].Target == nil && (err == nil) == slices.Contains(nodes, n)
		})
	}
}

func TestAMoveThatIsGivenUpHalfWayLosesNothing(t *testing.T) {
	tier.Slow(t)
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
				ref, err := c.Nodes[3].Catalog.Partition(id)
				return err == nil && ref.Leading()
			})
			send(t, c, id.Topic, way.instead...)
			makeTopic(t, c, "later", 1) // all have heard of the new way
			appendTo(t, c.Nodes[1], id, "between")
			resume()

			arrives(t, c, id.Topic, way.end)
			appendTo(t, c.Nodes[1], id, "after")
			ref, _ := c.Nodes[way.end].Catalog.Partition(id)
			if got := texts(ref); got != "before between after" {
				t.Errorf("the partition has %q, want all three records", got)
			}
		})
	}
}

// moving says whether a node believes that the first partition of a topic is on its way.
func moving(n *brokertest.Node, topic string) bool {
	known, _ := n.Catalog.Controller().Image().Topic(topic)
	return known.Partitions[0].Target != nil
}

func TestANewLeaderThatIsBehindDoesNotResumeACancelledMove(t *testing.T) {
	tier.Slow(t)
	c := brokertest.StartCluster(t, "", "", "")
	id := partition.ID{Topic: "orders"}
	makeTopic(t, c, id.Topic, 1)
	first := c.Nodes[c.Nodes[1].Leaders.ControllerNode()]
	behind := c.Nodes[first.Catalog.Node()%3+1]
	for _, nodes := range [][]int32{{first.Catalog.Node()}, {first.Catalog.Node(), behind.Catalog.Node(), behind.Catalog.Node()%3 + 1}} {
		send(t, c, id.Topic, nodes...)
		arrives(t, c, id.Topic, nodes...)
	}
	resume := first.HoldMoves()
	defer behind.HoldMoves()()
	send(t, c, id.Topic, behind.Catalog.Node())
	eventually(t, "the move is heard of", func() bool { return moving(behind, id.Topic) })
	defer behind.HoldMetadata()()
	send(t, c, id.Topic)
	resume()
	eventually(t, "the move is taken back", func() bool { return !moving(first, id.Topic) })

	old, _ := first.Catalog.Partition(id)
	ref, _ := behind.Catalog.Partition(id)
	eventually(t, "the node that is behind leads", func() bool {
		old.Transfer(uint64(behind.Catalog.Node()), func(error) {})
		return ref.Leading()
	})
	behind.LookAtMoves(t.Context())
	for range 2 { // the second is behind whatever was proposed with the first
		appendTo(t, behind, id, "x")
	}
	if voters, _ := ref.Members(); len(voters) != 3 {
		t.Errorf("the partition is on nodes %v, want it on three", voters)
	}
}

func TestADrainDoesNotWaitForAPreferredReplicaThatIsBehind(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := brokertest.StartCluster(t, "", "", "")
	id := partition.ID{Topic: "orders"}
	asked := c.Nodes[1]
	// Node 2 is alive, and starts no replica.
	defer c.Nodes[2].Hold("metadata-reconciler")()
	late := controller.NewTopic{Name: id.Topic, Partitions: -1, Factor: -1, Replicas: map[int32][]int32{0: {2, 1, 3}}}
	announce(t, asked.Broker, late)
	var first int32
	eventually(t, "a node leads", func() (ok bool) {
		first, _, ok = asked.Leaders.Leader(id)
		return ok
	})
	if err := asked.Catalog.Controller().Drain(within(t), controller.Drain{Node: first}); err != nil {
		t.Fatal(err)
	}
	eventually(t, "another node leads", func() bool {
		next, _, ok := asked.Leaders.Leader(id)
		return ok && next != first
	})
}

package broker_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/actors/broker/brokertest"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// placeTopic makes a topic of one partition, and waits until every node knows that its first replica leads.
func placeTopic(t *testing.T, c *brokertest.Cluster, topic string, replicas ...int32) {
	t.Helper()
	announce(t, c.Nodes[1].Broker, controller.NewTopic{Name: topic, Partitions: -1, Factor: -1, Replicas: map[int32][]int32{0: replicas}})
	id := partition.ID{Topic: topic}
	eventually(t, "the first replica leads "+topic, func() bool {
		node, _, _ := c.Nodes[1].Leaders.Leader(id)
		if node != replicas[0] {
			_ = c.Nodes[1].Balancer.Elect(within(t), id, replicas[0]) // tried again
		}
		return node == replicas[0]
	})
	awaitShown(t, c, topic, true, replicas, slices.Collect(maps.Keys(c.Nodes))...)
}

// awaitShown waits until each of the asked nodes shows a topic's partition with a leader or without, and with isr.
func awaitShown(t *testing.T, c *brokertest.Cluster, topic string, led bool, isr []int32, asked ...int32) {
	t.Helper()
	for _, n := range asked {
		eventually(t, fmt.Sprintf("on node %d, %s has a leader: %t, and the ISR %v", n, topic, led, isr), func() bool {
			node, _, inSync, ok := c.Nodes[n].Leaders.ShownLeadership(partition.ID{Topic: topic})
			return ok == led && (node > 0) == led && slices.Equal(slices.Sorted(slices.Values(inSync)), isr)
		})
	}
}

func TestEveryNodeKnowsThePartitionsWithoutAMajority(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := brokertest.StartCluster(t, "", "", "", "", "")
	layouts := map[string][]int32{"one": {4}, "three": {1, 4, 5}, "four": {1, 2, 4, 5}, "works": {1, 2, 4}, "moves": {2, 4, 5}}
	for topic, replicas := range layouts {
		placeTopic(t, c, topic, replicas...)
	}
	expectOutage := func() {
		t.Helper()
		for topic, left := range map[string][]int32{"one": nil, "three": {1}, "four": {1, 2}, "works": {1, 2}, "moves": {2}} {
			awaitShown(t, c, topic, topic == "works", left, 1, 2, 3)
		}
	}
	c.Stop(4)
	c.Net.Isolate(5)
	expectOutage()
	awaitShown(t, c, "three", false, []int32{5}, 5)

	c.Stop(5)
	layouts["moves"] = []int32{1, 2, 3}
	move := []controller.Placement{{Topic: "moves", Replicas: layouts["moves"]}}
	eventually(t, "a move is ordered", func() bool {
		return controller.FirstError(c.Nodes[1].Catalog.Controller().MoveReplicas(within(t), move)) == nil
	})
	c.Stop(3)
	c.Start(3)
	expectOutage()

	c.Start(4)
	c.Start(5)
	for topic, replicas := range layouts {
		awaitShown(t, c, topic, true, replicas, 1, 2, 3, 4, 5)
	}
}

func TestEveryNodeKnowsThatADiskAndANodeWereAMajority(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := &diskCluster{Cluster: brokertest.StartClusterWithDisks(t, 4), t: t, id: partition.ID{Topic: "orders"}}
	placeTopic(t, c.Cluster, "orders", 1, 2, 3)
	c.write(1)
	c.awaitWhole(1, 2, 3)
	c.Stop(3)
	c.restart(false, 2)
	awaitShown(t, c.Cluster, "orders", false, []int32{1}, 1, 2, 4)
	c.Start(3)
	awaitShown(t, c.Cluster, "orders", true, []int32{1, 2, 3}, 1, 2, 3, 4)
}

package broker_test

import (
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/broker/brokertest"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// throttleAll throttles every replica of a topic to rate on the leader's side.
func throttleAll(t *testing.T, c *brokertest.Cluster, topic, rate string) {
	t.Helper()
	results, err := c.Nodes[1].Catalog.Controller().AlterConfigs(within(t), []controller.Alteration{
		{Resource: controller.Resource{Kind: controller.TopicResource, Name: topic}, Ops: []controller.ConfigOp{{Name: "leader.replication.throttled.replicas", Value: new("*")}}},
		{Resource: controller.Resource{Kind: controller.BrokerResource}, Ops: []controller.ConfigOp{{Name: "leader.replication.throttled.rate", Value: &rate}}},
	}, false)
	if err != nil || results[0].Err != nil || results[1].Err != nil {
		t.Fatal(err, results)
	}
}

// largeRecord is alone in its message.
var largeRecord = strings.Repeat("x", 300<<10)

func TestAThrottledMoveWaitsWhileTheISRGoesOn(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := brokertest.StartCluster(t, "", "", "")
	id := partition.ID{Topic: "orders"}
	makeTopic(t, c, id.Topic, 1)
	send(t, c, id.Topic, 1, 2, 3)
	c.Add(4, "")
	arrives(t, c, id.Topic, 1, 2, 3)
	for range 8 {
		appendTo(t, c.Nodes[1], id, largeRecord)
	}
	throttleAll(t, c, id.Topic, "100")
	send(t, c, id.Topic, 1, 2, 4)
	awaitHighWatermark(t, c.Nodes[4], id, 1) // the message that overdraws the rate
	for range 20 {
		appendTo(t, c.Nodes[1], id, "meanwhile")
	}
	if ref, _ := c.Nodes[4].Catalog.Partition(id); ref.LogEnd() > 4 || !moving(c.Nodes[1], id.Topic) {
		t.Fatalf("at 100 bytes a second the new replica got %d records, or the move ended", ref.LogEnd())
	}
	throttleAll(t, c, id.Topic, "100000000")
	arrives(t, c, id.Topic, 1, 2, 4)
	if sent := c.Nodes[1].Placement.ThrottledBytes()[4] + c.Nodes[2].Placement.ThrottledBytes()[4] + c.Nodes[3].Placement.ThrottledBytes()[4]; sent < 8*int64(len(largeRecord)) {
		t.Errorf("%d bytes count as throttled, want all 8 large records", sent)
	}
}

func TestAReplicaThatTheQuorumNeedsIsNotThrottled(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := brokertest.StartCluster(t, "", "", "")
	id := partition.ID{Topic: "orders"}
	makeTopic(t, c, id.Topic, 1)
	throttleAll(t, c, id.Topic, "100")
	c.Stop(3)
	for range 8 {
		appendTo(t, c.Nodes[1], id, largeRecord)
	}
	c.Stop(2)
	c.Start(3)
	appendTo(t, c.Nodes[1], id, "needs node 3")
}

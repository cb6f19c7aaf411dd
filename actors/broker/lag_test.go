package broker_test

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/broker/brokertest"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// Whichever node leads a partition, the one that coordinates a group knows how far
// the group is behind in it.
func TestHowFarAGroupIsBehind(t *testing.T) {
	tier.Medium(t)
	c := brokertest.StartCluster(t, "", "", "")
	makeTopic(t, c, "orders", 6)
	before := time.Now().UnixMilli()
	commit := kmsg.NewPtrOffsetCommitRequest()
	commit.SetVersion(7)
	commit.Group, commit.Generation = "billing", -1
	topic := kmsg.NewOffsetCommitRequestTopic()
	topic.Topic = "orders"
	for i := range int32(6) {
		for range i { // partition 0 is empty
			appendTo(t, c.Nodes[1], partition.ID{Topic: "orders", Index: i}, "x")
		}
		p := kmsg.NewOffsetCommitRequestTopicPartition()
		p.Partition, p.Offset = i, int64(i/2)
		topic.Partitions = append(topic.Partitions, p)
	}
	commit.Topics = append(commit.Topics, topic)
	eventually(t, "the group commits", func() bool {
		done := make(chan kmsg.Response, 1)
		c.Nodes[1].Coordination.Coordinate("billing", commit, func(r kmsg.Response) { done <- r })
		resp := (<-done).(*kmsg.OffsetCommitResponse)
		return len(resp.Topics) == 1 && resp.Topics[0].Partitions[0].ErrorCode == 0
	})
	said := 0
	for n, is := range c.Nodes {
		lags := is.LagReader.Lags(within(t))
		if len(lags) == 0 {
			continue // another one coordinates the group
		}
		said++
		if len(lags) != 6 {
			t.Fatalf("node %d knows of %d partitions, want 6: %+v", n, len(lags), lags)
		}
		for i, l := range lags {
			want := int64(i - i/2)
			if l.Group != "billing" || l.ID.Index != int32(i) || l.Records != want || (l.Since >= before) != (want > 0) {
				t.Errorf("%+v, want %d records behind", l, want)
			}
		}
	}
	if said != 1 {
		t.Errorf("%d nodes say how far the group is behind, want 1", said)
	}
}

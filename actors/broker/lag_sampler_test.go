package broker_test

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/broker/brokertest"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestLagSamplerFollowsAppendsAndCommits(t *testing.T) {
	tier.Medium(t)
	c := brokertest.StartCluster(t, "", "", "")
	node := c.Nodes[1]
	makeTopic(t, c, "orders", 2)
	commit := func(offsets ...int64) {
		req := &kmsg.OffsetCommitRequest{Version: 7, Group: "billing", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{Topic: "orders"}}}
		for i, offset := range offsets {
			req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: int32(i), Offset: offset})
		}
		eventually(t, "the group commits", func() bool {
			done := make(chan kmsg.Response, 1)
			node.Coordination.Coordinate("billing", req, func(r kmsg.Response) { done <- r })
			resp, ok := (<-done).(*kmsg.OffsetCommitResponse)
			return ok && len(resp.Topics) == 1 && resp.Topics[0].Partitions[0].ErrorCode == 0
		})
	}
	// write appends a record with a timestamp of its own, which it returns.
	write := func(index int32, offset int64) int64 {
		id := partition.ID{Topic: "orders", Index: index}
		appendTo(t, node, id, "x")
		at := node.LagReader.TimesAt(within(t), []partition.ID{id}, []int64{offset})[0]
		eventually(t, "the clock moves on", func() bool { return time.Now().UnixMilli() > at })
		return at
	}
	samplers := make([]broker.LagSampler, len(c.Nodes)+1)
	expect := func(records, since int64) {
		t.Helper()
		want := []broker.GroupLag{{Group: "billing", Records: records, Since: since}}
		for range 2 { // the second time from what the sampler remembers
			var got []broker.GroupLag
			for i, n := range c.Nodes {
				got = append(got, samplers[i].Sample(within(t), n.Broker)...)
			}
			if !slices.Equal(got, want) {
				t.Fatalf("got %+v, want %+v", got, want)
			}
		}
	}
	commit(0, 0)
	expect(0, 0)
	first := write(1, 0)
	expect(1, first)
	second, third := write(0, 0), write(1, 1)
	expect(3, first)
	commit(0, 1)
	expect(2, second)
	commit(1, 1)
	expect(1, third)
	commit(1, 99) // beyond the end
	expect(0, 0)
}

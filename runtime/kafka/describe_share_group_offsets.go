package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/partition"
)

// DescribeShareGroupOffsets (90), versions 0 and 1: where share groups are: the
// first offset that is not done with, -1 before the group has looked at the
// partition; from version 1 on how many records it has to do from there on.
// An unknown group, topic or partition has no offsets, which is no error.
func (h *groupHandler) describeShareGroupOffsets(r *request) {
	type entry = kmsg.DescribeShareGroupOffsetsRequestGroup
	spread(h, r, func(b *kmsg.DescribeShareGroupOffsetsRequest) *[]entry { return &b.Groups },
		func(g entry) string { return g.GroupID },
		func(resp *kmsg.DescribeShareGroupOffsetsResponse) *[]kmsg.DescribeShareGroupOffsetsResponseGroup {
			return &resp.Groups
		},
		func(resp kmsg.Response) {
			all := resp.(*kmsg.DescribeShareGroupOffsetsResponse).Groups
			r.background(func() { // partitions may be on other nodes
				for i := range all {
					h.lag(all[i].Topics)
				}
				r.answer(resp)
			})
		})
}

// lag completes what a coordinator cannot know: where partitions end. It has put
// there how many records behind the start are done with.
func (h *groupHandler) lag(topics []kmsg.DescribeShareGroupOffsetsResponseGroupTopic) {
	var ids []partition.ID
	var from, done []int64
	for _, t := range topics {
		for i := range t.Partitions {
			ids = append(ids, partition.ID{Topic: t.Topic, Index: t.Partitions[i].Partition})
			from, done = append(from, t.Partitions[i].StartOffset), append(done, t.Partitions[i].Lag)
		}
	}
	lags := h.lagReader.ShareLags(context.Background(), ids, from, done)
	for _, t := range topics {
		for i := range t.Partitions {
			t.Partitions[i].Lag = lags[0]
			lags = lags[1:]
		}
	}
}

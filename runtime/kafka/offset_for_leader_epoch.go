package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

// OffsetForLeaderEpoch (23), versions 2 to 4: where a leader epoch has ended,
// by which clients find out that a log has lost what they have read. The answer
// is the greatest epoch that is not above the one asked for, and its end. An old
// end would have them believe in a loss; see confirm.go.
func (h *partitionHandler) offsetForLeaderEpoch(r *request) {
	req, c := r.body.(*kmsg.OffsetForLeaderEpochRequest), &confirmation{}
	for i := range req.Topics {
		for j := range req.Topics[i].Partitions {
			c.ask(h.clusterView, req.Topics[i].Topic, req.Topics[i].Partitions[j].Partition)
		}
	}
	c.answer(r, func() { r.answer(h.epochEnds(req, c)) })
}

func (h *partitionHandler) epochEnds(req *kmsg.OffsetForLeaderEpochRequest, c *confirmation) *kmsg.OffsetForLeaderEpochResponse {
	resp, image := kmsg.NewPtrOffsetForLeaderEpochResponse(), h.image()
	for i := range req.Topics {
		q := &req.Topics[i]
		topic := kmsg.NewOffsetForLeaderEpochResponseTopic()
		topic.Topic = q.Topic
		t, _ := image.Topic(q.Topic)
		for j := range q.Partitions {
			want := &q.Partitions[j]
			p := kmsg.NewOffsetForLeaderEpochResponseTopicPartition()
			p.Partition, p.LeaderEpoch, p.EndOffset = want.Partition, -1, -1
			ref, err := h.partition(t, want.Partition)
			if err == nil {
				err = c.check(ref, want.CurrentLeaderEpoch)
			}
			if err == nil {
				epoch, end, e := ref.EpochEnd(want.CurrentLeaderEpoch, want.LeaderEpoch)
				if err = e; err == nil {
					p.LeaderEpoch, p.EndOffset = epoch, int64(end)
				}
			}
			p.ErrorCode = codeOf(err)
			topic.Partitions = append(topic.Partitions, p)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}

// refusedEpochs answers every partition of q with code and no epoch.
func refusedEpochs(q *kmsg.OffsetForLeaderEpochRequestTopic, code int16) kmsg.OffsetForLeaderEpochResponseTopic {
	type result = kmsg.OffsetForLeaderEpochResponseTopicPartition
	return kmsg.OffsetForLeaderEpochResponseTopic{Topic: q.Topic, Partitions: mapped(q.Partitions, func(p kmsg.OffsetForLeaderEpochRequestTopicPartition) result {
		return result{Partition: p.Partition, ErrorCode: code, LeaderEpoch: -1, EndOffset: -1}
	})}
}

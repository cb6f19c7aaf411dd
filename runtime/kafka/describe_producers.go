package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/persistence/partitionlog"
)

// DescribeProducers (61), version 0: what partitions know of their producers,
// and where their open transactions begin. As in Kafka every replica answers, with
// what it has: find-hanging asks a broker about all that it holds.
func (h *partitionHandler) describeProducers(r *request) {
	req, c := r.body.(*kmsg.DescribeProducersRequest), &confirmation{}
	for _, t := range req.Topics {
		for _, index := range t.Partitions {
			c.ask(h.clusterView, t.Topic, index)
		}
	}
	c.answer(r, func() { r.answer(h.producers(req, c)) })
}

func (h *partitionHandler) producers(req *kmsg.DescribeProducersRequest, c *confirmation) *kmsg.DescribeProducersResponse {
	resp := req.ResponseKind().(*kmsg.DescribeProducersResponse)
	for _, t := range req.Topics {
		out := kmsg.NewDescribeProducersResponseTopic()
		out.Topic = t.Topic
		topic, _ := h.image().Topic(t.Topic)
		for _, index := range t.Partitions {
			p := kmsg.NewDescribeProducersResponseTopicPartition()
			p.Partition = index
			ref, err := h.partition(topic, index)
			if topic == nil {
				err = unknownTopic(t.Topic)
			}
			// A leader that lost its quorum meanwhile must not answer as a follower.
			if err == nil && (c.led[ref] || ref.Leading() || !ref.Serves()) {
				err = c.check(ref, -1)
			}
			if err == nil {
				ref.Producers(func(list []partitionlog.Producer) {
					for i := range list {
						p.ActiveProducers = append(p.ActiveProducers, activeProducer(&list[i]))
					}
				})
			}
			if p.ErrorCode = codeOf(err); err != nil {
				p.ErrorMessage = explain(err)
			}
			out.Partitions = append(out.Partitions, p)
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

func activeProducer(p *partitionlog.Producer) kmsg.DescribeProducersResponseTopicPartitionActiveProducer {
	a := kmsg.NewDescribeProducersResponseTopicPartitionActiveProducer()
	a.ProducerID, a.ProducerEpoch = p.ID, int32(p.Epoch)
	a.LastSequence, a.LastTimestamp = p.LastSeq(), p.LastTime
	a.CoordinatorEpoch, a.CurrentTxnStartOffset = p.CoordinatorEpoch, int64(p.TxnFirst)
	return a
}

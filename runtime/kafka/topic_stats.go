package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/consumer"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/topic/topicstats"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/requeststats"
)

// count counts the outcome for each partition, also with acks=0. The partitions count
// what they accept themselves, since sinks and links write without a request.
func (p *produce) count() {
	succeeded := 0
	for i := range p.topics {
		t := &p.topics[i]
		stats := p.handler.catalog.TopicStats(t.name)
		stats.Add(topicstats.Produces, t.count)
		for _, part := range p.parts[t.first : t.first+t.count] {
			outcome := requeststats.Outcome{Code: part.code(p.request.version), Topic: t.name}
			if outcome.Code == 0 {
				succeeded++
			} else if p.request.countError(outcome, part.answer.Err) {
				stats.Add(topicstats.FailedProduces, 1)
				stats.Add(topicstats.BytesRejected, part.batchBytes)
			}
		}
	}
	p.request.stats().CountCode(0, succeeded)
}

// count counts the response. results has an element for each of the reply's partitions.
func (f *fetch) count(results []consumer.Result) {
	if f.reply.Code != 0 {
		f.request.countError(requeststats.Outcome{Code: f.reply.Code}, nil)
		return
	}
	succeeded := 1 // the response's own code
	var topic *consumer.Topic
	var stats *topicstats.Topic
	for i, p := range f.reply.Parts {
		if p.Topic != topic {
			topic, stats = p.Topic, f.handler.catalog.TopicStats(p.Topic.Name)
		}
		stats.Add(topicstats.Fetches, 1)
		switch res := &results[i]; {
		case !p.Told:
		case res.Err == nil:
			succeeded++
			if res.Size() > 0 && f.handler.leads(topic.Name, p.Index) {
				stats.AddBytesOut(p.Index, res.Size())
			} else { // reads from a follower do not move with the leader
				stats.Add(topicstats.BytesOut, res.Size())
			}
			stats.Add(topicstats.RecordsOut, res.Count())
		case f.request.countError(requeststats.Outcome{Code: codeOf(res.Err), Topic: topic.Name}, res.Err):
			stats.Add(topicstats.FailedFetches, 1)
		}
	}
	f.request.stats().CountCode(0, succeeded)
}

func (h *fetchHandler) leads(topic string, index int32) bool {
	ref, err := h.catalog.Partition(partition.ID{Topic: topic, Index: index})
	return err == nil && ref.Leading()
}

// countShareFetch counts the traffic of a response. Its error codes are counted as it is encoded.
func (h *fetchHandler) countShareFetch(resp *kmsg.ShareFetchResponse) {
	for _, t := range resp.Topics {
		topic, ok := h.image().TopicByID(t.TopicID)
		if !ok {
			continue
		}
		stats := h.catalog.TopicStats(topic.Name)
		stats.Add(topicstats.Fetches, len(t.Partitions))
		for _, p := range t.Partitions {
			stats.AddBytesOut(p.Partition, len(p.Records))
			stats.Add(topicstats.RecordsOut, recordCount(p.Records))
			if requeststats.IsRefusal(kmsg.ShareFetch, p.ErrorCode) {
				stats.Add(topicstats.FailedFetches, 1)
			}
		}
	}
}

func recordCount(batches []byte) (count int) {
	for len(batches) > 0 {
		batch, rest, err := record.Split(batches)
		if err != nil {
			break
		}
		count, batches = count+batch.Count(), rest
	}
	return count
}

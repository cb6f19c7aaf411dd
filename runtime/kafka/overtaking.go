package kafka

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/producer"
	"github.com/sluicehq/sluice/persistence/record"
)

// A partition lets an unknown producer begin at any sequence, and does not hear of the batches that
// the gateway refuses. So the batch that was sent behind a refused one could take its place, and
// librdkafka takes its acknowledgement for that of both. Its connection is closed instead: whatever
// the partition has, the client then sends its batches again in order.

var errOvertaking = errors.New("an idempotent producer's batch would overtake a refused one; the client sends both again")

// retriesMax bounds the retries that one connection awaits.
const retriesMax = 4096

// awaitedRetries has the earliest batch that a connection's producers have to send again to each
// partition. It belongs to the reader.
type awaitedRetries map[retryKey]retryStart

// retryKey has either the name of a topic or its id, as the request does: this node may not know the other yet.
type retryKey struct {
	topic     string
	topicID   [16]byte
	partition int32
	producer  int64
}

type retryStart struct {
	epoch    int16
	sequence int32
}

// noteRefused takes a batch that walk has refused.
func (p *produce) noteRefused(t producedTopic, index int32, b record.Batch, refusal error) {
	if p.request.version >= 13 {
		t.name = ""
	}
	p.request.conn.retries.step(retryKey{topic: t.name, topicID: t.id, partition: index}, b, refusal)
}

// overtakes is step for a batch that prepare has judged.
func (p *produce) overtakes(w *producer.Write, refusal error) bool {
	retries := &p.request.conn.retries
	if refusal == nil && len(*retries) == 0 {
		return false
	}
	key := retryKey{topic: w.ID.Topic, partition: w.ID.Index}
	t, exists := p.handler.image().Topic(key.topic)
	if exists && p.request.version >= 13 {
		key.topic, key.topicID = "", t.ID
	}
	return retries.step(key, w.Batch, refusal)
}

// step takes the gateway's verdict on a batch, and reports whether that would overtake a refused one.
// A transaction needs no such care, since it must begin with sequence 0.
func (a *awaitedRetries) step(key retryKey, b record.Batch, refusal error) (overtakes bool) {
	if len(b) < record.HeaderSize || b.ProducerID() < 0 || b.Transactional() {
		return false
	}
	key.producer = b.ProducerID()
	first, awaited := (*a)[key]
	if awaited && first.epoch == b.ProducerEpoch() && first.sequence < b.BaseSequence() {
		return refusal == nil
	}
	delete(*a, key)
	if kerr.IsRetriable(kerr.ErrorForCode(codeOf(refusal))) && len(*a) < retriesMax {
		if *a == nil {
			*a = awaitedRetries{}
		}
		(*a)[key] = retryStart{b.ProducerEpoch(), b.BaseSequence()}
	}
	return false
}

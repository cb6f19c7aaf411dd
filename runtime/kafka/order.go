package kafka

import (
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/producer"
	"github.com/sluicehq/sluice/persistence/record"
)

// Kafka serves one request of a connection at a time, and clients rely on it: a request sees
// all effects of those before it, and no older state than their answers show. A consumer that
// is told of an end offset below the high watermark of its last Fetch has a negative lag.
//
// So a request begins only when the answers before it are written. That they are ready is not
// enough: a Fetch reads its partitions while it is written. The exceptions are a run of
// requests of one API that is api.pipelined, and the end of a share session; see shareAcknowledge.

// follows reports whether a request of a may begin behind the unwritten requests in queue.
// The last of them has passed the same test, so it stands for the others.
func (a *api) follows(queue []*request) bool {
	if len(queue) == 0 {
		return true
	}
	last := queue[len(queue)-1].api
	return a.pipelined && last == a || a.key == shareAcknowledgeKey && last.key == shareFetchKey
}

// awaitOrder waits until a request of a may begin, and returns false if the connection ends first.
// The reader calls it before it reads the body, so a request holds no memory behind a long poll.
func (c *conn) awaitOrder(a *api) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for !c.closed && !a.follows(c.queue) {
		c.room.Wait()
	}
	return !c.closed
}

// awaitTurn waits until the answers before r are written, and returns false if the connection
// ends first. A request that may have begun early calls it before it reads state.
func (r *request) awaitTurn() bool {
	c := r.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	for !c.closed && c.queue[0] != r {
		c.room.Wait()
	}
	return !c.closed
}

// A partition lets an unknown producer begin at any sequence, and does not hear of the batches that
// the gateway refuses. So the batch that was sent behind a refused one could take its place, and
// librdkafka takes its acknowledgement for that of both. It gets the same retriable error instead,
// and the client sends both again in order. Behind one that is too large, it gets the error that the
// partition would give a known producer.

// retriesMax bounds the retries that one connection awaits.
const retriesMax = 4096

// awaitedRetries has the producers whose last batch for a partition was refused on this connection,
// and will be sent again. It belongs to the reader.
type awaitedRetries map[retryKey]lastRefusal

// retryKey has either the name of a topic or its id, as the request does: this node may not know the other yet.
type retryKey struct {
	topic     string
	topicID   [16]byte
	partition int32
	producer  int64
}

type lastRefusal struct {
	epoch int16
	next  int32 // the sequence that follows it
	code  int16
}

// noteRefused takes a batch that walk has refused.
func (p *produce) noteRefused(t producedTopic, index int32, b record.Batch, refusal error) {
	if p.request.version >= 13 { // topics are named by id; the key must equal that of keepOrder
		t.name = ""
	}
	_ = p.request.conn.retries.step(retryKey{topic: t.name, topicID: t.id, partition: index}, b, refusal) // it is refused anyway
}

// keepOrder is step for a batch that prepare has validated.
func (p *produce) keepOrder(w *producer.Write, refusal error) error {
	retries := &p.request.conn.retries
	if refusal == nil && len(*retries) == 0 {
		return nil
	}
	key := retryKey{topic: w.ID.Topic, partition: w.ID.Index}
	t, exists := p.handler.image().Topic(key.topic)
	if exists && p.request.version >= 13 {
		key.topic, key.topicID = "", t.ID
	}
	return retries.step(key, w.Batch, refusal)
}

// step takes the gateway's refusal of a batch, or nil, and returns the final one. Any batch but the
// next ends the wait: it is the retry, or another leader has taken that.
// A transaction needs no such care, since it must begin with sequence 0.
func (a *awaitedRetries) step(key retryKey, b record.Batch, refusal error) error {
	if len(b) < record.HeaderSize || b.ProducerID() < 0 || b.Transactional() {
		return refusal
	}
	key.producer = b.ProducerID()
	code := codeOf(refusal)
	last, awaited := (*a)[key]
	delete(*a, key)
	if awaited && last.epoch == b.ProducerEpoch() && last.next == b.BaseSequence() {
		code = last.code
		if refusal == nil {
			refusal = fmt.Errorf("%w: the batch before this one was refused; send both again", kerr.ErrorForCode(code))
		}
	}
	if code == kerr.MessageTooLarge.Code { // Java's client splits it, and sends it again
		code = kerr.OutOfOrderSequenceNumber.Code
	}
	resent := code == kerr.OutOfOrderSequenceNumber.Code || kerr.IsRetriable(kerr.ErrorForCode(code))
	// After a final error the client sends no retry, so the next batch must not wait for one.
	if resent && len(*a) < retriesMax {
		if *a == nil {
			*a = awaitedRetries{}
		}
		(*a)[key] = lastRefusal{b.ProducerEpoch(), (b.BaseSequence() + int32(b.Count())) & math.MaxInt32, code}
	}
	return refusal
}

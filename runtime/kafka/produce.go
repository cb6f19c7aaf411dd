package kafka

import (
	"cmp"
	"encoding/binary"
	"errors"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/producer"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/persistence/record"
)

// produceHandler serves Produce.
type produceHandler struct {
	*clusterView
	spawn          func(producer.Spec) (producer.Ref, error)
	throttler      *throttler
	memory         *Memory
	skipValidation bool
	schemas        *schema.Decoder
}

// Produce (0), versions 3 to 13: one batch for each of many partitions.
//
//   - The request is walked by hand: the batches stay where they are in the
//     frame, and the partitions store those bytes, unless the topic has a
//     compression.type. Header, CRC and records must be right (validate.go).
//     Nothing is appended of a request that is malformed as a whole.
//   - A partition that another node leads is refused; from version 10 on the
//     answer says which one that is and how it is reached.
//   - Records that are to blame for a refusal are named from version 8 on.
//   - Each partition is answered for itself. The answer goes out when the last
//     one is on disk; the frame is given back then, too.
//   - With acks -1 a partition takes nothing while fewer than min.insync.replicas
//     are in sync.
//   - acks 0 has no answer. If one of its batches is refused the connection is
//     closed, the only way there is to tell. acks 1 waits for what -1 waits for.
//   - Up to version 12 topics come by name, from 13 on by id. From 12 on the
//     partitions become part of the transaction by being produced to (KIP-890);
//     before, they must be part of it.
func (h *produceHandler) produce(r *request) {
	p := produces.Get().(*produce)
	p.handler, p.request = h, r
	err := r.awaitStandbys()
	if err == nil {
		err = p.walk()
	}
	if err != nil {
		if !plain(err) {
			r.stats().CountCode(closingCode(err), 1)
		}
		p.discard()
		r.refuse(err)
		return
	}
	p.authorizeTransaction()
	var ok bool
	if p.actor, ok = h.producer(r); !ok {
		p.discard()
		r.silence()
		return
	}
	p.left.Store(int32(len(p.writes)) + 1)
	if p.bookkeeping() > connAllowance {
		r.held.Resize(r.charged + p.bookkeeping())
	}
	p.handOver()
	p.settle() // for the one that this goroutine was counted as
}

// handOver validates the batches, which may wait for memory, and sends the good
// ones to the connection's producer actor in one message.
//
// Outside a transaction a large batch is sent at once, and is written to its log
// before the next is looked at unless others want the CPU: what the checksum has
// read is still in the cache then.
func (p *produce) handOver() {
	m := producer.Produce{ClientID: p.request.client.id, Writes: p.writes[:0], Transaction: p.txn}
	flush := func() {
		if len(m.Writes) > 0 || !m.Continued {
			p.actor.Produce(m)
			m.Writes, m.Continued = m.Writes[len(m.Writes):], true
		}
	}
	for _, w := range p.writes {
		err := p.keepOrder(&w, p.prepare(&w, flush))
		if err != nil {
			w.Done(refused(err))
			continue
		}
		m.Writes = append(m.Writes, w)
		if m.Transaction == nil && len(w.Batch) >= yieldMin {
			flush()
			runtime.Gosched()
		}
	}
	flush()
}

// yieldMin is from what size of a batch on that pays.
const yieldMin = 64 << 10

// bookkeeping is the memory of the request beside its frame.
func (p *produce) bookkeeping() int64 { return int64(len(p.topics)+len(p.parts)) * structBytes }

func refused(err error) partition.Appended {
	return partition.Appended{Base: -1, LogAppendTime: -1, LogStart: -1, Err: err}
}

// produce is one Produce request on its way.
type produce struct {
	handler *produceHandler
	request *request
	actor   producer.Ref
	acks    int16
	txn     *producer.Transaction // nil: the request has no transactional id
	inTxn   bool                  // a batch is transactional
	topics  []producedTopic
	parts   []*producedPart // in the order of the request; those beyond len are kept for re-use
	writes  []producer.Write
	left    atomic.Int32 // writes that are not done
	moved   []int32      // leaders that the answer names
}

type producedTopic struct {
	name  string
	id    [16]byte
	first int // of its parts
	count int
}

type producedPart struct {
	of     *produce
	index  int32
	answer partition.Appended
	done   func(partition.Appended) // its own method, bound once

	batchBytes int
}

func (p *producedPart) settle(a partition.Appended) {
	p.answer = a
	p.of.settle()
}

var produces = sync.Pool{New: func() any { return new(produce) }}

const (
	// producedMax bounds the partitions of one request.
	producedMax = 1 << 16
	// keptParts bounds those that are kept for re-use.
	keptParts = 1 << 12

	// producedZstd is the first version in which batches may be zstd.
	producedZstd = 7
	// producedAdds is the first in which producing to a partition makes it part
	// of the transaction.
	producedAdds = 12
	// producedAbortable is the first whose clients know of errors after which the
	// transaction has to be aborted.
	producedAbortable = 11

	topicBytesMin     = 2 // an empty compact name and an empty array
	partitionBytesMin = 5 // its index and an empty compact array of bytes
)

// walk takes the request apart and notes what is to be written.
func (p *produce) walk() error {
	r := p.request
	w := walker{b: r.frame, flexible: r.version >= 9}
	if id, null := w.text(); !null {
		p.txn = &producer.Transaction{ID: string(id), Add: r.version >= producedAdds}
	}
	p.acks = w.int16()
	w.int32() // timeout: an append here fails or succeeds, it does not hang
	for topics := w.array(topicBytesMin); topics > 0 && w.err == nil; topics-- {
		p.topic(&w)
	}
	w.tags()
	return w.err
}

func (p *produce) topic(w *walker) {
	t := producedTopic{first: len(p.parts)}
	var topic *controller.Topic
	var unknown error
	if p.request.version >= 13 {
		t.id = w.uuid()
		if topic, _ = p.handler.image().TopicByID(t.id); topic == nil {
			unknown = kerr.UnknownTopicID
		}
	} else {
		name, _ := w.text()
		if topic, _ = p.handler.image().Topic(string(name)); topic == nil {
			t.name = string(name)
			unknown = unknownTopic(t.name)
		}
	}
	if topic != nil {
		t.name = topic.Name
	}
	if unknown != kerr.UnknownTopicID {
		unknown = cmp.Or(p.request.producedTopicError(t.name), p.request.produceFenceError(), unknown)
	}
	for n := w.array(partitionBytesMin); n > 0 && w.err == nil; n-- {
		if len(p.parts) == producedMax {
			w.fail("more than %d partitions", producedMax)
			return
		}
		part := p.part()
		part.index = w.int32()
		batch, _ := w.bytes()
		part.batchBytes = len(batch)
		w.tags()
		t.count++
		p.inTxn = p.inTxn || len(batch) >= record.HeaderSize && record.Batch(batch).Transactional()
		err := unknown
		switch {
		case err != nil:
		case p.acks < -1 || p.acks > 1:
			err = kerr.InvalidRequiredAcks
		case part.index < 0 || int(part.index) >= len(topic.Partitions):
			err = kerr.UnknownTopicOrPartition
		case topic.Internal: // a coordinator believes what stands there
			err = kerr.InvalidTopicException
		case len(batch) == 0: // null too; CORRUPT_MESSAGE would be retried
			err = kerr.InvalidRecord
		}
		if err != nil {
			p.noteRefused(t, part.index, batch, err)
			part.answer = refused(err)
			continue
		}
		p.writes = append(p.writes, producer.Write{
			ID: partition.ID{Topic: topic.Name, Index: part.index}, Batch: batch, All: p.acks == -1, LeaderEpoch: -1, Done: part.done,
		})
	}
	w.tags()
	p.topics = append(p.topics, t)
}

// checkBatch says whether the bytes that a client sent are one batch that may
// be stored. Its records are not looked at.
func checkBatch(b record.Batch, version int16) error {
	if len(b) > record.HeaderSize {
		switch {
		case b.Magic() < 2:
			return kerr.InvalidRecord // what clients wrote before 2017
		case b.Size() < len(b) && b.Size() >= record.HeaderSize:
			return kerr.InvalidRecord // more than one batch
		}
	}
	if err := b.Validate(); err != nil {
		return headerFault(b, err)
	}
	switch n := b.Count(); {
	case b.Codec() == record.Zstd && version < producedZstd:
		return kerr.UnsupportedCompressionType
	case n < 1, int(b.LastOffsetDelta()) != n-1, b.Control():
		return kerr.InvalidRecord
	}
	return nil
}

// part is the next one of p.parts, one that was used before if there is any.
func (p *produce) part() *producedPart {
	n := len(p.parts)
	if n < cap(p.parts) {
		p.parts = p.parts[:n+1]
		if p.parts[n] != nil {
			return p.parts[n]
		}
	} else {
		p.parts = append(p.parts, nil)
	}
	part := &producedPart{of: p}
	part.done = part.settle
	p.parts[n] = part
	return part
}

// authorizeTransaction refuses every partition if a batch is transactional and the client
// may not write under the request's transactional id.
func (p *produce) authorizeTransaction() {
	if !p.inTxn || p.txn == nil { // the producer actor refuses a transactional batch without an id
		return
	}
	if err := p.request.transactionError(p.txn.ID); err != nil {
		for _, part := range p.parts {
			part.answer = refused(err)
		}
		clear(p.writes)
		p.writes = p.writes[:0]
	}
}

// settle is called for each write that is done, and answers after the last.
func (p *produce) settle() {
	if p.left.Add(-1) > 0 {
		return
	}
	r := p.request
	r.freeFrame()
	if r.charged > connAllowance {
		r.held.Resize(p.bookkeeping())
	}
	p.count()
	if p.acks != 0 {
		r.answerLate(p)
		return
	}
	for _, part := range p.parts {
		if part.answer.Err != nil {
			err := part.answer.Err
			p.discard()
			r.refuse(err)
			return
		}
	}
	p.handler.throttler.throttle(r, p.used())
	p.discard()
	r.silence()
}

func (p *produce) used() use { return use{quota: producerRate, bytes: p.request.charged} }

// responseBytes is about the size of the answer, and rather more.
func (p *produce) responseBytes() int {
	const topicBytes, partitionBytes = 256, 64
	n := len(p.topics)*topicBytes + len(p.parts)*partitionBytes
	for _, part := range p.parts {
		if part.answer.Err != nil {
			return n + gatherBytes // reasons and blamed records may be long
		}
	}
	return n
}

// write is the answer.
func (p *produce) write(out *output) {
	r := p.request
	at, size := out.beginFrame()
	b := out.small
	b = binary.BigEndian.AppendUint32(b, uint32(r.correlation))
	flexible := r.version >= 9
	if flexible {
		b = append(b, 0)
	}
	b = appendArray(b, len(p.topics), flexible)
	for i := range p.topics {
		t := &p.topics[i]
		if r.version >= 13 {
			b = append(b, t.id[:]...)
		} else {
			b = appendText(b, t.name, flexible)
		}
		b = appendArray(b, t.count, flexible)
		for _, part := range p.parts[t.first : t.first+t.count] {
			b = part.append(b, r, t)
		}
		b = appendNoTags(b, flexible)
	}
	b = binary.BigEndian.AppendUint32(b, uint32(p.handler.throttler.throttle(r, p.used())))
	if flexible {
		b = p.handler.appendEndpoints(b, p.moved)
	}
	out.small = b
	out.endFrame(at, size)
}

// code is the partition's error code in a response of this version.
func (p *producedPart) code(version int16) int16 {
	code := codeOf(p.answer.Err)
	if code == kerr.TransactionAbortable.Code && version < producedAbortable {
		return kerr.InvalidTxnState.Code
	}
	return code
}

func (p *producedPart) append(b []byte, r *request, t *producedTopic) []byte {
	a := &p.answer
	flexible, code := r.version >= 9, p.code(r.version)
	b = binary.BigEndian.AppendUint32(b, uint32(p.index))
	b = binary.BigEndian.AppendUint16(b, uint16(code))
	b = binary.BigEndian.AppendUint64(b, uint64(a.Base))
	b = binary.BigEndian.AppendUint64(b, uint64(a.LogAppendTime))
	if r.version >= 5 {
		b = binary.BigEndian.AppendUint64(b, uint64(a.LogStart))
	}
	if r.version >= 8 {
		b = appendBlamed(b, a.Err, flexible)
		b = appendReason(b, a.Err, flexible)
	}
	if !flexible {
		return b
	}
	if r.version < 10 || code != kerr.NotLeaderForPartition.Code {
		return append(b, 0)
	}
	leader, epoch, _ := p.of.handler.leaders.Leader(partition.ID{Topic: t.name, Index: p.index})
	p.of.moved = append(p.of.moved, leader)
	return appendLeaderTag(append(b, 1), 0, p.of.handler.brokerID(leader), epoch)
}

// appendBlamed appends the records that err names as its cause.
func appendBlamed(b []byte, err error, flexible bool) []byte {
	bad, ok := errors.AsType[*partition.BadRecords](err)
	if !ok {
		return appendArray(b, 0, flexible)
	}
	b = appendArray(b, len(bad.Records), flexible)
	for _, record := range bad.Records {
		b = binary.BigEndian.AppendUint32(b, uint32(record.Index))
		b = appendText(b, record.Why, flexible)
		b = appendNoTags(b, flexible)
	}
	return b
}

func (p *produce) free() { p.discard() }

// discard makes p ready for the next request.
func (p *produce) discard() {
	if p.request.buffer != nil {
		p.request.freeFrame()
	}
	p.actor = producer.Ref{}
	clear(p.topics)
	clear(p.writes)
	for _, part := range p.parts {
		part.answer = partition.Appended{}
	}
	p.handler, p.inTxn = nil, false
	p.request, p.txn, p.topics, p.writes, p.parts, p.moved = nil, nil, p.topics[:0], p.writes[:0], p.parts[:0], p.moved[:0]
	if cap(p.parts) <= keptParts {
		produces.Put(p)
	}
}

package txn

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/txnimport"
)

// imported is an id's last outcome in another cluster, kept beside its state here. It only answers
// a repeated EndTxn: its producer id may be another producer's in this cluster, and so never begins
// a transaction or gets into a marker. It is immutable, and its Outcome is finished.
type imported struct {
	txnimport.Outcome
	Status  importStatus
	NoTopic bool // see txnimport.Import
}

// importStatus is stored.
type importStatus int8

const (
	importLatest importStatus = iota // the id has not been used here since
	importOlder                      // a producer that had the id here before the import has used it since
	importFenced                     // a producer has initialized the id here since the import
)

const (
	// tagImported is a tagged field of the stored value.
	tagImported = 1001
	// placeholderTimeoutMillis is never used: a producer sets its own before it begins a transaction.
	placeholderTimeoutMillis = 60_000
)

func (i *imported) encode() []byte {
	b, _ := binary.Append(nil, binary.BigEndian, i) // all fields have a fixed size
	return b
}

func decodeImported(b []byte) *imported {
	i := new(imported)
	if _, err := binary.Decode(b, binary.BigEndian, i); err != nil || !i.Finished() {
		return nil
	}
	return i
}

// advanced returns i with at least that status.
func (i *imported) advanced(status importStatus) *imported {
	if i == nil || i.Status >= status {
		return i
	}
	return &imported{i.Outcome, status, i.NoTopic}
}

func (i *imported) isLatest() bool { return i != nil && i.Status == importLatest }

func (i *imported) has(o txnimport.Outcome) bool { return i != nil && i.Outcome == o }

// importID serves a request with an Import. It changes neither the producer nor the transaction that the id has here.
func (c *Coordinator) importID(now int64, q *Request, id string) {
	t, action, outcome := c.txns[id], q.Import.Action, q.Import.Outcome
	reply := func(_ *value, code int16) { c.refuse(q, code) }
	switch {
	case id == "":
		c.refuse(q, kerr.InvalidRequest.Code)
	case t == nil && !action.Invalidates():
		c.importNewID(now, q, id, reply)
	case t == nil, t.satisfies(*q.Import):
		reply(nil, 0)
	case t.pending != nil || t.state.Deciding():
		c.refuse(q, kerr.ConcurrentTransactions.Code)
	case action.Invalidates():
		next := t.value
		next.imported = nil
		c.write(t, next, reply)
	default:
		next := t.value
		hadTopic := t.imported.has(outcome) && !t.imported.NoTopic
		next.updated, next.imported = now, &imported{outcome, c.statusOfImport(t, outcome), q.Import.NoTopic && !hadTopic}
		c.write(t, next, reply)
	}
}

// satisfies reports whether the log already has what i asks for. A Store is always written, so that
// an id which was imported early does not expire just after its application has moved.
func (t *transaction) satisfies(i txnimport.Import) bool {
	switch {
	case t.producer == noProducer || t.forgotten():
		return false
	case i.Action == txnimport.Store:
		return false
	case i.Action.Invalidates() && t.imported == nil:
		return true
	case i.Action == txnimport.InvalidateIfNoTopic:
		return !t.imported.NoTopic || !t.imported.Committed()
	}
	return i.Action == txnimport.Register || t.imported.has(i.Outcome)
}

// statusOfImport compares two clusters' clocks, but only to choose what is described.
func (c *Coordinator) statusOfImport(t *transaction, o txnimport.Outcome) importStatus {
	switch {
	case t.imported.has(o):
		return t.imported.Status
	case t.imported.isLatest(), t.state.idle() && o.StartedMillis > t.updated+c.ahead:
		return importLatest
	}
	return importOlder
}

// importNewID uses up epoch 0, from which Flink concludes that an id has never been used.
func (c *Coordinator) importNewID(now int64, q *Request, id string, reply func(*value, int16)) {
	producer, ok := c.newID(q)
	if ok && producer == q.Import.Outcome.ProducerID {
		producer, ok = c.newID(q)
	}
	if !ok {
		return
	}
	t, next := c.create(id, producer)
	next.timeout, next.updated = placeholderTimeoutMillis, now
	if q.Import.Action != txnimport.Register {
		next.imported = &imported{Outcome: q.Import.Outcome, NoTopic: q.Import.NoTopic}
	}
	c.write(t, next, reply)
}

// isImportedProducer prefers this cluster's producer if both have the same id.
func (v *value) isImportedProducer(producer int64) bool {
	return v.imported != nil && producer == v.imported.ProducerID && producer != v.producer && producer != v.previous
}

// resumesImported reports whether m is from the other cluster's last producer, which has come here
// without a restart and recovers from INVALID_PRODUCER_ID_MAPPING (KIP-360).
func (v *value) resumesImported(m *kmsg.InitProducerIDRequest) bool {
	return v.imported.isLatest() && v.isImportedProducer(m.ProducerID) && m.ProducerEpoch == v.imported.Epoch
}

// endImported answers as Kafka 4 does, which takes the transaction version from the request alone.
func (c *Coordinator) endImported(q *Request, m *kmsg.EndTxnRequest, t *transaction) {
	last, state := t.imported, State(t.imported.State)
	current := m.ProducerEpoch == last.Epoch
	repeated := current
	bumps := m.Version >= firstBumpingEndTxn
	if bumps {
		repeated = state != Empty && m.ProducerEpoch == last.Epoch-1
	}
	succeed := func(epoch, code int16) {
		c.ended(q, m, &value{producer: last.ProducerID, epoch: epoch, next: noProducer}, code)
	}
	switch {
	case last.Status == importFenced, !current && !repeated:
		c.refuse(q, kerr.ProducerFenced.Code)
	case repeated && state != Empty && m.Commit == last.Committed():
		succeed(last.Epoch, 0)
	case repeated || m.Commit || exhausted(last.Epoch):
		c.refuse(q, kerr.InvalidTxnState.Code)
	case t.pending != nil || t.state.Deciding():
		c.refuse(q, kerr.ConcurrentTransactions.Code)
	default: // the abort of an empty transaction
		aborted, next := *last, t.value
		aborted.Epoch, aborted.State = last.Epoch+1, kmsg.TransactionStateCompleteAbort
		next.imported = &aborted
		c.write(t, next, func(_ *value, code int16) { succeed(aborted.Epoch, code) })
	}
}

// described is t as clients see it, and so as a link from this cluster imports it.
func (c *Coordinator) described(t *transaction) *transaction {
	if !t.imported.isLatest() {
		return t
	}
	v := t.value
	v.producer, v.epoch, v.state, v.started = t.imported.ProducerID, t.imported.Epoch, State(t.imported.State), t.imported.StartedMillis
	return &transaction{id: t.id, value: v.later(-c.ahead), pending: t.pending}
}

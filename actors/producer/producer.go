// Package producer appends batches to partitions. Each client connection that
// produces, and each Kafka sink that writes to its own cluster, has one actor. It
// keeps the client's batches in order, and asks the transaction coordinator
// before the first batch of a transaction reaches a partition.
//
// Its names are exported for sluice's other folders. Only those in docs/reference/go-names.txt are promised.
package producer

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/txn"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// Env is how a producer reaches partitions and coordinators.
type Env struct {
	// Partition finds a partition of this node.
	Partition func(partition.ID) (partition.Ref, error)
	// Add asks the coordinator of a transactional id, on whichever node it is.
	Add func(txn.Add)
}

// sequencer appends the batches of one producer id for one partition in the order
// of their arrival. It is not safe for concurrent use.
//
// A write whose Done is set has neither reached a partition nor failed, and is in
// exactly one of current, turns and verifying. So abort answers each just once,
// even after a panic.
type sequencer struct {
	env Env
	// reply brings the coordinator's answer to the owner, from any goroutine.
	reply func(verified)

	current   []Write
	lent      *[]Write // where current goes back to
	turns     turns
	verifying map[*verification]struct{}
}

// writeLists lend memory to sequencer.current, so that an idle connection holds none.
var writeLists = sync.Pool{New: func() any { return new([]Write) }}

// writesKept bounds the capacity of a list in writeLists.
const writesKept = 1 << 12

// Write is one batch for one partition.
type Write struct {
	ID          partition.ID
	Batch       []byte // not touched by the caller until Done
	Origin      partition.Origin
	All         bool  // wants min.insync.replicas, see partition.Append
	LeaderEpoch int32 // that the caller knows, or -1
	// Done is called once, from any goroutine, and must not block.
	Done func(partition.Appended)
	// Target takes a batch that is not transactional in place of the partition on
	// this node. Sinks set it.
	Target Target

	guard partitionlog.Guard // of a client that keeps its epoch
}

// Transaction says in which transaction batches are.
type Transaction struct {
	ID string // transactional.id
	// Add makes the partitions part of the transaction (KIP-890), as clients
	// expect that do not say so themselves; otherwise they must be part of it.
	Add bool
}

// ErrNoTransactionalID says that a batch belongs to a transaction and its
// sender did not say which.
var ErrNoTransactionalID = errors.New("a transactional batch without a transactional id")

// ErrNotVerified says that the coordinator could not tell yet whether a
// partition is part of a transaction.
var ErrNotVerified = errors.New("the partition could not be verified to be part of the transaction")

// take copies writes: their sender may reuse the slice once the last is done.
func (p *sequencer) take(writes []Write) {
	p.lent = writeLists.Get().(*[]Write)
	p.current = append(*p.lent, writes...)
}

// append hands the taken writes over, each to its partition. t is nil where none
// of them is transactional.
func (p *sequencer) append(t *Transaction) {
	var v *verification
	for i := range p.current {
		w := &p.current[i]
		if w.Target != nil {
			w.append(w.Target)
			continue
		}
		if b := record.Batch(w.Batch); !b.Transactional() || w.Origin != partition.Client {
			if ref, err := p.env.Partition(w.ID); err != nil {
				w.fail(err)
			} else {
				w.append(ref)
			}
			continue
		}
		if p.turns == nil {
			p.turns, p.verifying = turns{}, map[*verification]struct{}{}
		}
		k := w.turn()
		if p.turns.wait(k, w, t) {
			continue
		}
		if !p.settle(w, t) {
			v = p.join(v, w, *t)
			continue
		}
		p.goOn(k)
	}
	v.send()
	clear(p.current)
	if cap(p.current) <= writesKept {
		*p.lent = p.current[:0]
		writeLists.Put(p.lent)
	}
	p.current, p.lent = nil, nil
}

// abort fails every write that has not reached a partition.
func (p *sequencer) abort(err error) {
	for v := range p.verifying {
		for i := range v.writes {
			v.writes[i].fail(err)
		}
	}
	for _, list := range p.turns {
		for i := range list {
			list[i].write.fail(err)
		}
	}
	for i := range p.current {
		p.current[i].fail(err)
	}
}

// settle appends w, or refuses it, unless the coordinator has to be asked first.
func (p *sequencer) settle(w *Write, t *Transaction) bool {
	b := record.Batch(w.Batch)
	ref, err := p.env.Partition(w.ID)
	switch {
	case err != nil:
		w.fail(err)
		return true
	case !ref.Leading(): // it may not know yet what its log says of the producer
		w.fail(partition.ErrNotLeader)
		return true
	}
	if t != nil && !t.Add {
		w.guard = ref.TxnGuard(b.ProducerID())
	}
	switch {
	case ref.OngoingTxn(b.ProducerID(), b.ProducerEpoch()):
		w.append(ref)
		return true
	case t == nil || t.ID == "":
		w.fail(ErrNoTransactionalID)
		return true
	}
	return false
}

// join has v ask about w as well; one that cannot is sent, and another begun.
func (p *sequencer) join(v *verification, w *Write, t Transaction) *verification {
	b := record.Batch(w.Batch)
	if v == nil || !v.fits(b) {
		v.send()
		v = &verification{sequencer: p, t: t, producer: b.ProducerID(), epoch: b.ProducerEpoch()}
		p.verifying[v] = struct{}{}
	}
	v.writes = append(v.writes, w.move())
	return v
}

// goOn lets whoever waits behind a write of k have a turn, one after the other.
func (p *sequencer) goOn(k turn) {
	for len(p.turns[k]) > 0 {
		next := &p.turns[k][0]
		settled := p.settle(&next.write, next.t)
		p.turns[k] = p.turns[k][1:]
		if !settled {
			p.join(nil, &next.write, *next.t).send()
			return // its answer goes on
		}
	}
	delete(p.turns, k)
}

// move returns w, and leaves it to the copy to call Done.
func (w *Write) move() Write {
	moved := *w
	w.Done = nil
	return moved
}

func (w *Write) append(ref interface{ Append(partition.Append) }) {
	ref.Append(partition.Append{Batch: w.Batch, Origin: w.Origin, All: w.All, LeaderEpoch: w.LeaderEpoch, MarkerCoordinatorEpoch: -1, Guard: w.guard, Done: w.Done})
	w.Done = nil
}

func (w *Write) fail(err error) {
	if done := w.move().Done; done != nil {
		done(partition.Appended{Base: -1, LogAppendTime: -1, LogStart: -1, Err: fmt.Errorf("produce to %s: %w", w.ID, err)})
	}
}

// verification asks the coordinator of one producer whether partitions are
// part of its transaction, and appends the batches to those that are.
type verification struct {
	*sequencer
	t        Transaction
	producer int64
	epoch    int16
	writes   []Write
}

func (v *verification) fits(b record.Batch) bool {
	return v.producer == b.ProducerID() && v.epoch == b.ProducerEpoch()
}

func (v *verification) send() {
	if v == nil {
		return
	}
	partitions := make([]txn.Partition, len(v.writes))
	for i := range v.writes {
		partitions[i] = v.writes[i].ID
	}
	version := int16(1)
	if v.t.Add {
		version = 2
	}
	v.env.Add(txn.Add{
		TransactionalID: v.t.ID, ProducerID: v.producer, Epoch: v.epoch, Partitions: partitions, Version: version,
		VerifyOnly: !v.t.Add, Wait: true, Done: func(codes []int16) { v.reply(verified{v, slices.Clone(codes)}) },
	})
}

func (v *verification) answered(codes []int16) {
	for i := range v.writes {
		w := &v.writes[i]
		k := w.turn() // once it is done its batch is the sender's again
		if codes[i] != 0 {
			w.fail(verdict(codes[i]))
		} else if ref, err := v.env.Partition(w.ID); err != nil {
			w.fail(err)
		} else {
			w.append(ref)
		}
		v.goOn(k)
	}
	delete(v.verifying, v)
}

// verdict is what a coordinator's refusal means for a batch. One that is not
// there yet, or still busy with the transaction before, is a reason to try again.
func verdict(code int16) error {
	switch err := kerr.ErrorForCode(code); err {
	case kerr.CoordinatorLoadInProgress, kerr.CoordinatorNotAvailable, kerr.NotCoordinator, kerr.ConcurrentTransactions:
		return fmt.Errorf("%w: %w", ErrNotVerified, err)
	case kerr.ProducerFenced: // of a produce it is told like this
		return kerr.InvalidProducerEpoch
	default:
		return err
	}
}

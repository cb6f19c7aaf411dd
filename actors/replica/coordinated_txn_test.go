package replica_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/txn"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// Whoever coordinates, no epoch is given twice, and a transaction ends in all its
// partitions, in the same way, and as its producer was told.
func TestReplicatedTransactionsAreWholeInEveryWorld(t *testing.T) {
	t.Logf("%d ends of transactions acknowledged", inEveryWorld(t, transacted).acknowledged)
}

const ledgerPartitions = 3

// ledger is a topic and producers that write to it in transactions. Its partitions
// go by the rules of partitionlog, and are always there.
type ledger struct {
	*coordinated
	partitions [ledgerPartitions]ledgerPartition
	ids        int64                     // of producers, given out
	epochs     map[identity]*transaction // given out: at the end of which, or nil
	markers    map[identity]bool         // whether they commit
	count      int                       // of transactions
	sent       int                       // markers
	arrived    map[route]int             // the number of the latest
	healed     bool
	busy       int // producers that have not committed since
}

// route is where a marker that comes behind a later one is dropped, as by broker.Order.
type route struct {
	node      uint64
	life      int
	partition int32
	producer  int64
}

type identity struct {
	producer int64
	epoch    int16
}

type ledgerPartition struct {
	state *partitionlog.State
	next  record.Offset
	open  map[int64][]*transaction // what the next marker of a producer ends
}

type transaction struct {
	identity
	number  int
	asked   bool   // to be committed
	witness string // who said first how it ended
	commit  bool
}

func transacted(t testing.TB, seed uint64, p plant, trace func(string, ...any)) *coordinated {
	l := &ledger{coordinated: newCoordinated(t, seed, p, trace), epochs: map[identity]*transaction{}, markers: map[identity]bool{}, arrived: map[route]int{}}
	l.open = func(s *seat) logic { return &txnLogic{txn.NewCoordinator(txn.DefaultConfig), l, s} }
	for i := range l.partitions {
		l.partitions[i] = ledgerPartition{state: partitionlog.New(), open: map[int64][]*transaction{}}
	}
	for _, id := range []string{"old", "alone", "rivals", "rivals"} {
		l.busy++
		w := &txnProducer{l: l, id: id, old: id == "old"}
		l.within(3*second, w.begin)
	}
	l.endure(func() {
		l.healed = true
		if !l.until(60*second, l.settled) {
			l.violate("after everything was mended a transaction is open, or %d producers cannot commit: %s", l.busy, l.state())
		}
	})
	return l.coordinated
}

func (l *ledger) settled() bool {
	return l.busy == 0 && !slices.ContainsFunc(l.partitions[:], func(p ledgerPartition) bool { return p.state.LastStable(p.next) != p.next })
}

// given notes an epoch. The end of a transaction may tell the next one more than once.
func (l *ledger) given(id identity, after *transaction) {
	l.trace("producer %d gets epoch %d", id.producer, id.epoch)
	if was, taken := l.epochs[id]; taken && (after == nil || was != after) {
		l.violate("epoch %d of producer %d is given twice", id.epoch, id.producer)
	}
	l.epochs[id] = after
}

// ended compares how a transaction has ended for one witness with what others say.
func (l *ledger) ended(t *transaction, commit bool, witness string) {
	l.trace("transaction %d of %v ends for %s: commit %v", t.number, t.identity, witness, commit)
	switch {
	case commit && !t.asked:
		l.violate("transaction %d is committed for %s, and nobody asked for that", t.number, witness)
	case t.witness == "":
		t.witness, t.commit = witness, commit
	case t.commit != commit:
		l.violate("transaction %d: commit is %v for %s and %v for %s", t.number, t.commit, t.witness, commit, witness)
	}
}

func (p *ledgerPartition) append(b record.Batch, o partitionlog.Origin, now int64) (fresh bool, err error) {
	if dup, err := p.state.Check(b, o, 0); dup != nil || err != nil {
		return false, err
	}
	record.SetBaseOffset(b, p.next)
	record.SetLeaderEpoch(b, 1)
	p.state.Propose(p.next, b, now)
	p.state.Commit(p.next, b, now)
	p.next = b.LastOffset() + 1
	return true, nil
}

// txnLogic is a coordinator of transactions.
type txnLogic struct {
	*txn.Coordinator
	l    *ledger
	seat *seat
}

func (c *txnLogic) replay(key, value []byte) error { return c.Load(key, value) }
func (c *txnLogic) loaded()                        { c.step(c.Loaded) }
func (c *txnLogic) tick()                          { c.step(c.Tick) }

// step gives the coordinator an input, and does what it wants.
func (c *txnLogic) step(input func(now int64)) {
	c.seat.do(func() {
		input(c.l.millis())
		for _, o := range c.Take() {
			c.output(o)
		}
	})
}

func (c *txnLogic) output(o txn.Output) {
	switch o := o.(type) {
	case txn.Write:
		var b record.Builder
		b.Add(o.Key, o.Value)
		c.seat.append(b.Batch())
		c.seat.whenCommitted(func() { c.step(func(now int64) { c.Written(now, o.ID, 0) }) })
	case txn.Marker:
		c.mark(o)
	case txn.Answer:
		o.Request.Done(o.Response)
	case txn.Added:
		o.Add.Done(o.Codes)
	case txn.FetchIDs:
		c.l.surely(func() {
			c.l.ids++
			c.step(func(now int64) { c.IDs(now, c.l.ids, 1) })
		})
	}
}

// mark brings a marker to its partition, perhaps long after its coordinator is gone.
// That of an old producer comes once: nothing would tell it from the next one.
func (c *txnLogic) mark(m txn.Marker) {
	l, id := c.l, identity{m.Producer, m.Epoch}
	marked := func(done bool) { c.step(func(now int64) { c.Marked(now, m, done) }) }
	carry, origin := l.slowly, partitionlog.CoordinatorV1
	if m.Version >= 2 {
		if commit, sent := l.markers[id]; sent && commit != m.Commit {
			l.violate("epoch %d of producer %d has markers that commit and that abort", m.Epoch, m.Producer)
		}
		l.markers[id] = m.Commit
		carry, origin = l.anyhow, partitionlog.Coordinator
		l.at(l.now+patience, func() { marked(false) })
	}
	marker := partitionlog.Marker{Commit: m.Commit, CoordinatorEpoch: int32(c.seat.term)}
	if l.plant == markersTimeless {
		marker.CoordinatorEpoch = 0
	}
	l.sent++
	way, number := route{c.seat.h.id, c.seat.life, m.Partition.Index, m.Producer}, l.sent
	carry(func() {
		if number < l.arrived[way] && l.plant != markersInAnyOrder {
			l.at(l.now+patience, func() { marked(false) })
			return
		}
		l.arrived[way] = number
		p := &l.partitions[m.Partition.Index]
		fresh, err := p.append(partitionlog.AppendMarker(nil, m.Producer, m.Epoch, marker, l.millis()), origin, l.millis())
		l.trace("marker %+v of term %d: %v", m, c.seat.term, err)
		if fresh {
			for _, t := range p.open[m.Producer] {
				l.ended(t, m.Commit, fmt.Sprint("partition ", m.Partition.Index))
			}
			delete(p.open, m.Producer)
		}
		carry(func() {
			marked(err == nil || errors.Is(err, partitionlog.ErrFenced) || errors.Is(err, partitionlog.ErrCoordinatorFenced))
		})
	})
}

// txnProducer does one transaction after the other, until one is committed that
// ended after everything was mended.
type txnProducer struct {
	identity
	l  *ledger
	id string
	// An old one keeps its epoch from one transaction to the next. Nothing tells what
	// it sent late from what belongs to the next one, so nothing of it comes late.
	old      bool
	sequence [ledgerPartitions]uint32
}

func (w *txnProducer) carry(do func()) {
	if w.old {
		w.l.surely(do)
		return
	}
	w.l.anyhow(do)
}

// verdict is an answer of the coordinator.
type verdict struct {
	code int16
	identity
}

// ask asks until the coordinator agrees. A producer that is fenced begins anew.
func (w *txnProducer) ask(request func(c *txnLogic, now int64, answer func(verdict)), then func(identity)) {
	insist(w.l.coordinated, w.carry, func(answer func(verdict)) {
		w.l.reach(func(l logic) {
			c := l.(*txnLogic)
			c.seat.confirm(func() { c.step(func(now int64) { request(c, now, answer) }) })
		})
	}, func(v verdict) {
		switch v.code {
		case 0:
			then(v.identity)
		case kerr.ConcurrentTransactions.Code:
			w.l.within(200*ms, func() { w.ask(request, then) })
		default:
			w.l.within(2*second, w.begin)
		}
	})
}

func (w *txnProducer) begin() {
	b := kmsg.NewPtrInitProducerIDRequest()
	b.Version, b.TransactionalID, b.TransactionTimeoutMillis = 5, &w.id, int32(1000+w.l.pick(4000))
	w.ask(func(c *txnLogic, now int64, answer func(verdict)) {
		c.Handle(now, &txn.Request{Body: b, Done: func(r kmsg.Response) {
			told := r.(*kmsg.InitProducerIDResponse)
			v := verdict{told.ErrorCode, identity{told.ProducerID, told.ProducerEpoch}}
			if v.code == 0 {
				w.l.given(v.identity, nil)
			}
			answer(v)
		}})
	}, w.transact)
}

func (w *txnProducer) transact(id identity) {
	if id != w.identity {
		w.identity, w.sequence = id, [ledgerPartitions]uint32{}
	}
	w.l.count++
	w.add(&transaction{identity: id, number: w.l.count}, w.l.pick(3))
}

// add makes a partition part of the transaction and writes to it, and to so many more.
func (w *txnProducer) add(t *transaction, more int64) {
	p, version := int32(w.l.pick(ledgerPartitions)), int16(2)
	if w.old {
		version = 0
	}
	w.ask(func(c *txnLogic, now int64, answer func(verdict)) {
		c.Add(now, &txn.Add{
			TransactionalID: w.id, ProducerID: t.producer, Epoch: t.epoch, Partitions: []txn.Partition{{Topic: "ledger", Index: p}},
			Version: version, Wait: !w.old, Done: func(codes []int16) { answer(verdict{code: codes[0]}) },
		})
	}, func(identity) { w.produce(t, p, more) })
}

func (w *txnProducer) produce(t *transaction, index int32, more int64) {
	const sequenceAt = 53
	l, p := w.l, &w.l.partitions[index]
	build := record.Builder{At: l.millis(), Transactional: true, Producer: t.producer, Epoch: t.epoch}
	build.Add(nil, nil)
	b := build.Batch()
	binary.BigEndian.PutUint32(b[sequenceAt:], w.sequence[index])
	w.sequence[index]++
	insist(l.coordinated, w.carry, func(answer func(error)) {
		fresh, err := p.append(b, partitionlog.Client, l.millis())
		if fresh {
			l.trace("transaction %d of %v writes to partition %d", t.number, t.identity, index)
			p.open[t.producer] = append(p.open[t.producer], t)
		}
		answer(err)
	}, func(err error) {
		switch {
		case err != nil, !l.healed && l.chance(0.03): // it is fenced, or dies
			l.within(4*second, w.begin)
		case more > 0:
			l.within(200*ms, func() { w.add(t, more-1) })
		default:
			l.within(200*ms, func() { w.end(t) })
		}
	})
}

func (w *txnProducer) end(t *transaction) {
	l, last := w.l, w.l.healed
	t.asked = last || l.chance(0.7)
	b := &kmsg.EndTxnRequest{Version: 5, TransactionalID: w.id, ProducerID: t.producer, ProducerEpoch: t.epoch, Commit: t.asked}
	if w.old {
		b.Version = 4
	}
	w.ask(func(c *txnLogic, now int64, answer func(verdict)) {
		c.Handle(now, &txn.Request{Body: b, Done: func(r kmsg.Response) {
			told := r.(*kmsg.EndTxnResponse)
			v := verdict{told.ErrorCode, identity{told.ProducerID, told.ProducerEpoch}}
			if v.code == 0 {
				l.ended(t, b.Commit, fmt.Sprint("the coordinator of term ", c.seat.term))
			}
			if v.code == 0 && !w.old {
				l.given(v.identity, t)
			}
			answer(v)
		}})
	}, func(next identity) {
		if l.seen.acknowledged++; last {
			l.busy--
			return
		}
		w.transact(next)
	})
}

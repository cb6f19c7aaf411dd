package txn

import (
	"encoding/binary"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/internal/sim"
	"github.com/sluicehq/sluice/persistence/record"
)

// simClient is a producer that does one transaction after the other, and tries
// again as Kafka's clients do.
type simClient struct {
	s    *cluster
	id   string
	name string
	// old clients keep their epoch from one transaction to the next. Nothing tells
	// what they sent late from what belongs to the next one, so their connections
	// lose and repeat nothing.
	old bool

	producer int64
	epoch    int16
	sequence []int32
	added    []bool // partitions, by an old client
	count    int
	stopped  bool
	idle     bool
}

// simTxn is what a client knows of one of its transactions.
type simTxn struct {
	values []string
	asked  bool // to be committed
	known  bool // the client was told what became of it
	commit bool
}

// join starts a client. One that has the id already is fenced sooner or later.
func (s *cluster) join(id string, old bool) *simClient {
	c := &simClient{s: s, id: id, old: old, name: fmt.Sprintf("%s.%d", id, len(s.clients))}
	s.clients = append(s.clients, c)
	s.holders[id] = c
	c.begin()
	return c
}

func (c *simClient) carry() func(func()) {
	if c.old {
		return c.s.Deliver
	}
	return c.s.Carry
}

func (c *simClient) ask(body kmsg.Request, then func(kmsg.Response)) {
	sim.Ask(c.s.World, c.carry(), 2*sim.Second, func(answer func(kmsg.Response)) { c.s.handle(body, answer) }, then)
}

// soon does something again after a pause.
func (c *simClient) soon(do func()) { c.s.After(20+c.s.Pick(200), do) }

// begin gets an epoch, unless somebody else is the producer by now.
func (c *simClient) begin() {
	if c.s.holders[c.id] != c || c.stopped {
		c.idle = true
		return
	}
	m := kmsg.NewPtrInitProducerIDRequest()
	m.Version, m.TransactionalID, m.TransactionTimeoutMillis = 5, &c.id, int32(3000+c.s.Pick(5000))
	c.ask(m, func(r kmsg.Response) {
		resp := r.(*kmsg.InitProducerIDResponse)
		if resp.ErrorCode != 0 {
			c.soon(c.begin)
			return
		}
		c.become(resp.ProducerID, resp.ProducerEpoch)
		c.transact()
	})
}

// become takes an id and an epoch. With each new one sequences begin anew.
func (c *simClient) become(producer int64, epoch int16) {
	if c.sequence == nil || producer != c.producer || epoch != c.epoch {
		c.sequence = make([]int32, len(c.s.partitions))
	}
	c.producer, c.epoch = producer, epoch
	c.added = make([]bool, len(c.s.partitions))
}

func (c *simClient) transact() {
	if c.stopped {
		c.idle = true
		return
	}
	t := &simTxn{}
	c.s.txns = append(c.s.txns, t)
	c.produce(t, 1+int(c.s.Pick(5)))
}

// produce sends so many batches more, then the end.
func (c *simClient) produce(t *simTxn, left int) {
	s := c.s
	if left == 0 {
		if s.Chance(0.05) { // it dies, and comes again
			s.After(s.Pick(10*sim.Second), c.begin)
			return
		}
		c.end(t, s.Chance(0.7))
		return
	}
	at := int(s.Pick(int64(len(s.partitions))))
	if c.old && !c.added[at] {
		c.add(at, func() { c.send(t, at, left) }, func() { c.soon(c.begin) })
		return
	}
	c.send(t, at, left)
}

// add makes a partition part of the transaction, as old clients do themselves.
func (c *simClient) add(at int, then, otherwise func()) {
	sim.Ask(c.s.World, c.carry(), 2*sim.Second, func(answer func(int16)) {
		c.s.add(&Add{
			TransactionalID: c.id, ProducerID: c.producer, Epoch: c.epoch, Partitions: []Partition{c.s.partitions[at].id},
			Done: func(codes []int16) { answer(codes[0]) },
		})
	}, func(code int16) {
		switch {
		case code == 0:
			c.added[at] = true
			then()
		case kerr.IsRetriable(kerr.ErrorForCode(code)):
			c.soon(func() { c.add(at, then, otherwise) })
		default:
			otherwise()
		}
	})
}

func (c *simClient) send(t *simTxn, at, left int) {
	c.count++
	value := fmt.Sprintf("%s-%d", c.name, c.count)
	t.values = append(t.values, value)
	b := record.Builder{At: c.s.Now(), Transactional: true, Producer: c.producer, Epoch: c.epoch}
	b.Add(nil, []byte(value))
	batch := b.Batch()
	binary.BigEndian.PutUint32(batch[53:], uint32(c.sequence[at]))
	c.sequence[at]++
	c.retry(t, at, left, batch)
}

func (c *simClient) retry(t *simTxn, at, left int, batch []byte) {
	sim.Ask(c.s.World, c.carry(), 2*sim.Second, func(answer func(error)) {
		c.s.partitions[at].produce(c.id, c.old, batch, answer)
	}, func(err error) {
		switch {
		case err == nil:
			c.s.After(c.s.Pick(50), func() { c.produce(t, left-1) })
		case kerr.IsRetriable(err):
			c.soon(func() { c.retry(t, at, left, batch) })
		default:
			c.s.Trace("%s gives up: %v", c.name, err)
			c.soon(c.begin)
		}
	})
}

func (c *simClient) end(t *simTxn, commit bool) {
	t.asked = t.asked || commit
	m := kmsg.NewPtrEndTxnRequest()
	m.Version, m.TransactionalID, m.ProducerID, m.ProducerEpoch, m.Commit = firstBumpingEndTxn, c.id, c.producer, c.epoch, commit
	if c.old {
		m.Version--
	}
	c.ask(m, func(r kmsg.Response) {
		resp := r.(*kmsg.EndTxnResponse)
		err := kerr.ErrorForCode(resp.ErrorCode)
		switch {
		case err == nil:
			t.known, t.commit = true, commit
			if c.old {
				resp.ProducerID, resp.ProducerEpoch = c.producer, c.epoch
			}
			c.become(resp.ProducerID, resp.ProducerEpoch)
			c.transact()
		case kerr.IsRetriable(err):
			c.soon(func() { c.end(t, commit) })
		default:
			c.s.Trace("%s cannot end its transaction: %v", c.name, err)
			c.soon(c.begin)
		}
	})
}

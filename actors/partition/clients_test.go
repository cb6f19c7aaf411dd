package partition

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// Clients of a world. Each has one batch on its way at a time, asks whoever it
// believes to lead, and repeats what it got no answer for, if it may.

const patience = 2 * second

// client is a producer of one kind.
type client struct {
	w       *world
	name    string
	kind    clientKind
	id      int64 // of the producer
	epoch   int16
	seq     int32
	n       int // of values
	target  uint64
	attempt int
	stopped bool
	idle    bool
	txn     *transaction
	left    int // batches of the transaction
}

type clientKind uint8

const (
	plain      clientKind = iota // repeats nothing
	idempotent                   // repeats with its sequence
	transactor
	feeder
)

func (w *world) client(kind clientKind, id int64) *client {
	c := &client{w: w, name: fmt.Sprintf("%c%d", "pitf"[kind], id), kind: kind, id: id, target: w.ids[0]}
	switch kind {
	case plain:
		c.id, c.epoch, c.seq = -1, -1, -1
	case feeder:
		c.id = partitionlog.FeederID(id)
	}
	w.after(w.pick(100*ms), c.next)
	return c
}

// next makes the next batch, and sends it.
func (c *client) next() {
	if c.idle = c.stopped && c.txn == nil; c.idle {
		return
	}
	if c.kind == transactor {
		c.nextOfTransaction()
		return
	}
	c.n++
	value := fmt.Sprintf("%s-%d", c.name, c.n)
	b := c.batch(value)
	switch c.kind {
	case idempotent:
		stampProducer(b, c.id, c.epoch, c.seq, false)
	case feeder:
		epoch, seq := partitionlog.FeederSequence(c.position())
		stampProducer(b, c.id, epoch, seq, false)
	}
	c.send(value, b)
}

// position of the feeder's newest value: there are gaps.
func (c *client) position() int64 { return int64(3*c.n + 2) }

func (c *client) nextOfTransaction() {
	if c.txn == nil {
		c.txn = &transaction{commit: c.w.chance(0.5)}
		c.w.truth.txns = append(c.w.truth.txns, c.txn)
		c.left = 1 + int(c.w.pick(3))
		c.seq = 0
	}
	if c.left == 0 {
		b := partitionlog.AppendMarker(nil, c.id, c.epoch+1, partitionlog.Marker{Commit: c.txn.commit}, c.w.now/ms)
		c.send("", b)
		return
	}
	c.n++
	value := fmt.Sprintf("%s-%d", c.name, c.n)
	b := c.batch(value)
	stampProducer(b, c.id, c.epoch, c.seq, true)
	c.txn.values = append(c.txn.values, value)
	c.send(value, b)
}

// send asks the target, and waits for so long.
func (c *client) send(value string, b record.Batch) {
	w := c.w
	c.attempt++
	attempt := c.attempt
	w.truth.count.appends++
	heard := false
	hear := func(a Appended) {
		if attempt == c.attempt && !heard {
			heard = true
			c.answered(value, b, a)
		}
	}
	w.after(patience, func() { hear(Appended{Err: errSilence}) })
	if w.chance(w.fates.drop) {
		return
	}
	w.after(ms+w.pick(2*ms), func() { c.arrive(w.nodes[c.target], slices.Clone(b), hear) })
}

var errSilence = errors.New("no answer")

// arrive is an append at its node.
func (c *client) arrive(n *simNode, b record.Batch, hear func(Appended)) {
	w := c.w
	if n.core == nil {
		w.after(ms, func() { hear(Appended{Err: errSilence}) })
		return
	}
	told := false
	p := &pending{Append: Append{Batch: b, LeaderEpoch: -1, MarkerCoordinatorEpoch: -1, Origin: c.origin(b)}}
	p.Done = func(a Appended) {
		if told {
			w.violate("an append of %s was answered twice", c.name)
		}
		told = true
		if shown := record.Offset(n.shared.highWatermark.Load()); a.Err == nil && n.shared.leading.Load() && shown <= a.Base {
			w.violate("C6: node %d acknowledges offset %d, and shows readers high watermark %d", n.id, a.Base, shown)
		}
		w.note(uint64(a.Base))
		if !w.chance(w.fates.drop) {
			w.after(ms+w.pick(2*ms), func() { hear(a) })
		}
	}
	n.do(func() {
		n.core.accept([]*pending{p})
		if w.plant == acksEarly {
			n.sabotage()
		}
	})
}

func (c *client) origin(b record.Batch) Origin {
	switch {
	case b.Control():
		return Coordinator
	case c.kind == feeder:
		return Sink
	}
	return Client
}

// answered goes on with an answer, or without one.
func (c *client) answered(value string, b record.Batch, a Appended) {
	w := c.w
	again := func(d int64) { w.after(d, func() { c.send(value, b) }) }
	switch {
	case a.Err == nil, b.Control() && errors.Is(a.Err, ErrFenced):
		c.succeeded(value, b, a)
	case c.kind == plain:
		if errors.Is(a.Err, ErrNotLeader) {
			w.truth.refused[value] = true
		}
		c.seek()
		w.after(w.pick(50*ms), c.next)
	case !errors.Is(a.Err, ErrNotLeader) && !errors.Is(a.Err, ErrInterrupted) && !errors.Is(a.Err, errSilence):
		w.violate("C3: %s is told: %v", value, a.Err)
	case c.kind == feeder:
		c.seek()
		w.after(30*ms+w.pick(100*ms), func() { c.ask(value, b) })
	default:
		c.seek()
		again(30*ms + w.pick(100*ms))
	}
}

// seek takes another node for the leader.
func (c *client) seek() {
	if lead := c.w.leader(); lead != nil && c.w.chance(0.7) {
		c.target = lead.id
		return
	}
	c.target = c.w.ids[c.w.pick(int64(len(c.w.ids)))]
}

// ask finds out how far the partition has a feeder's positions: what it has is
// not sent again.
func (c *client) ask(value string, b record.Batch) {
	n := c.w.nodes[c.target]
	again := func() {
		c.seek()
		c.w.after(30*ms+c.w.pick(100*ms), func() { c.ask(value, b) })
	}
	if n.core == nil || !n.shared.leading.Load() {
		again()
		return
	}
	committed, proposed := n.shared.producers.State.Fed(c.id)
	switch {
	case committed != proposed:
		again()
	case committed >= c.position():
		c.w.after(ms, c.next)
	default:
		c.send(value, b)
	}
}

func (c *client) succeeded(value string, b record.Batch, a Appended) {
	w := c.w
	if !b.Control() && a.Base >= 0 && (c.kind != feeder || a.Err == nil) {
		if at, ok := w.truth.acks[value]; ok && at != a.Base {
			w.violate("C1: %s was acknowledged at %d and at %d", value, at, a.Base)
		}
		if c.kind != feeder { // a repeat of a feeder's is said to lie where the newest does
			w.truth.answered(value, a.Base)
		}
	}
	switch {
	case c.kind == idempotent:
		c.seq += b.LastOffsetDelta() + 1
	case b.Control():
		c.txn.done, c.txn = true, nil
		c.epoch++
	case c.kind == transactor:
		c.seq += b.LastOffsetDelta() + 1
		c.left--
	}
	w.after(w.pick(60*ms), c.next)
}

// reader reads as a consumer does, from any replica.
func (w *world) reader(stop *bool) {
	position := record.Offset(0)
	var turn func()
	turn = func() {
		if *stop {
			return
		}
		w.after(20*ms+w.pick(80*ms), turn)
		n := w.nodes[w.ids[w.pick(int64(len(w.ids)))]]
		if n.core == nil || !n.shared.serving.Load() {
			return
		}
		start, end := record.Offset(n.shared.localStart.Load()), record.Offset(n.shared.highWatermark.Load())
		if w.plant == readsTooMuch {
			end = n.disk.image.end
		}
		position = max(position, start)
		for _, e := range n.disk.image.entries {
			if e.count() > 0 && e.Base >= position && e.Last < end {
				w.truth.read(e.data)
				position = e.Last + 1
			}
		}
	}
	w.after(w.pick(100*ms), turn)
}

// confirmer asks for high watermarks that a majority stands for.
func (w *world) confirmer(stop *bool) {
	var turn func()
	turn = func() {
		if *stop {
			return
		}
		w.after(50*ms+w.pick(200*ms), turn)
		n := w.nodes[w.ids[w.pick(int64(len(w.ids)))]]
		if n.core == nil || !n.shared.leading.Load() {
			return
		}
		want := w.truth.acked
		n.do(func() {
			n.core.confirms.Confirm(func(hw record.Offset, err error) {
				if err == nil && hw < want {
					w.violate("C6: node %d confirms high watermark %d, and %d was acknowledged before", n.id, hw, want)
				}
				if shown := record.Offset(n.shared.highWatermark.Load()); err == nil && shown < hw {
					w.violate("C6: node %d confirms high watermark %d, and shows readers %d", n.id, hw, shown)
				}
			})
		})
	}
	w.after(w.pick(100*ms), turn)
}

// administrator deletes records, moves replicas and leadership.
func (w *world) administrator(stop *bool, moves bool) {
	var turn func()
	turn = func() {
		if *stop {
			return
		}
		w.after(500*ms+w.pick(2*second), turn)
		n := w.leader()
		if n == nil {
			return
		}
		switch w.pick(4) {
		case 0, 1:
			n.do(func() {
				start := n.core.tier.StartOf(n.core.view.Start, n.core.view.HW)
				to := start + record.Offset(w.pick(int64(n.core.view.HW-start)+1))
				if w.tier != nil {
					w.tier.deletable = max(w.tier.deletable, to)
				}
				n.core.deleteRecords(to, func(low record.Offset, err error) {
					if err == nil {
						w.truth.count.trims++
						w.truth.deleted = max(w.truth.deleted, low)
					}
				})
			})
		case 2:
			n.do(func() { n.core.reassign.Transfer(w.ids[w.pick(int64(len(w.ids)))], func(error) {}) })
		case 3:
			if moves {
				w.move()
			}
		}
	}
	w.after(w.pick(second), turn)
}

func simBatch(value string) record.Batch {
	var b record.Builder
	b.At = 1
	b.Add(nil, []byte(value))
	return b.Batch()
}

// stampProducer makes b that of a producer.
func stampProducer(b record.Batch, id int64, epoch int16, seq int32, txn bool) {
	binary.BigEndian.PutUint64(b[43:], uint64(id))
	binary.BigEndian.PutUint16(b[51:], uint16(epoch))
	binary.BigEndian.PutUint32(b[53:], uint32(seq))
	if txn {
		b[22] |= 1 << 4
	}
	binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[21:], crc32.MakeTable(crc32.Castagnoli)))
}

package partition

import (
	"fmt"
	"hash/crc32"
	"maps"
	"slices"

	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// truth is what was seen to be committed, and what clients were told. Nothing of
// it may change: that is what is checked.
type truth struct {
	w       *world
	batches map[record.Offset]seen
	order   []record.Offset
	end     record.Offset // behind what is committed as far as anyone showed
	deleted record.Offset // below it records were said to be deleted
	acked   record.Offset // behind what was acknowledged
	last    map[int64]position
	values  map[string]record.Offset

	acks    map[string]record.Offset // by value
	refused map[string]bool          // that were said not to be there
	txns    []*transaction
	reads   map[record.Offset]uint32 // what readers saw, by its base
	records map[record.Offset]tabled // of a table
	seen    map[record.Offset]string // what readers saw of it
	count   struct{ appends, acks, kills, snapshots, moves, trims, deposed, compactions, refills int }
}

// seen is a committed batch.
type seen struct {
	end   record.Offset
	sum   uint32
	value string
}

// position is how far a producer is.
type position struct {
	epoch int16
	seq   int32 // of its last record
}

// transaction is what a client knows of one of its own.
type transaction struct {
	values []string
	commit bool
	done   bool
}

func (x *truth) init(w *world) {
	*x = truth{
		w: w, batches: map[record.Offset]seen{}, last: map[int64]position{}, values: map[string]record.Offset{},
		acks: map[string]record.Offset{}, refused: map[string]bool{}, reads: map[record.Offset]uint32{},
		records: map[record.Offset]tabled{}, seen: map[record.Offset]string{},
	}
}

// look compares what a replica shows with what was seen before.
func (x *truth) look(n *simNode) {
	s := n.shared
	hw, start := record.Offset(s.highWatermark.Load()), record.Offset(s.logStart.Load())
	stable := record.Offset(s.lastStable.Load())
	switch {
	case hw < n.hw:
		x.w.violate("C6: the high watermark of node %d goes back from %d to %d", n.id, n.hw, hw)
	case stable > hw || start > hw:
		x.w.violate("C6: node %d has log start %d, last stable offset %d, high watermark %d", n.id, start, stable, hw)
	}
	if s.leading.Load() && !n.wasLeading {
		switch {
		case hw < x.end:
			x.w.violate("C6: node %d leads with high watermark %d, and %d was shown", n.id, hw, x.end)
		case start < x.deleted:
			x.w.violate("node %d leads with a log that starts at %d, and records below %d were deleted", n.id, start, x.deleted)
		}
		x.w.trace("%d leads with epoch %d, high watermark %d", n.id, s.epoch.Load(), hw)
	}
	n.wasLeading = s.leading.Load()
	if hw == n.hw {
		return
	}
	from := max(n.hw, record.Offset(s.localStart.Load()))
	n.hw = hw
	for _, e := range n.disk.image.entries {
		if e.count() > 0 && e.Base >= from && e.Last < hw {
			x.add(n, record.Batch(e.data))
		}
	}
}

// add takes note of a batch that node n shows as committed.
func (x *truth) add(n *simNode, b record.Batch) {
	base, sum := b.BaseOffset(), crc32.ChecksumIEEE(b)
	if x.w.table && base < x.end {
		x.same(n, b)
		return
	}
	if known, ok := x.batches[base]; ok {
		if known.sum != sum {
			x.w.violate("C5: node %d has another batch at %d than was shown", n.id, base)
		}
		return
	}
	if base < x.end {
		x.w.violate("C5: node %d has a batch at %d, where there was none", n.id, base)
		return
	}
	if base > x.end {
		x.w.violate("C5: node %d shows a batch at %d, behind %d nothing was shown", n.id, base, x.end)
		return
	}
	value := valueIn(b)
	x.batches[base] = seen{b.LastOffset() + 1, sum, value}
	x.order = append(x.order, base)
	x.end = b.LastOffset() + 1
	if at, twice := x.values[value]; twice && value != "" {
		x.w.violate("C3: %s is at %d and at %d", value, at, base)
	}
	x.values[value] = base
	x.sequence(n, b)
	if x.w.table {
		x.tabulate(value, b)
	}
}

// sequence checks the order of a producer's batches.
func (x *truth) sequence(n *simNode, b record.Batch) {
	id := b.ProducerID()
	if id < 0 || b.Control() {
		return
	}
	was, known := x.last[id]
	now := position{b.ProducerEpoch(), b.BaseSequence()}
	switch {
	case !known:
	case partitionlog.IsFeeder(id):
		if now.seq <= was.seq {
			x.w.violate("C4: position %d of feeder %d behind %d", now.seq, id, was.seq)
		}
	case now.epoch < was.epoch, now.epoch == was.epoch && now.seq != was.seq+1, now.epoch > was.epoch && now.seq != 0:
		x.w.violate("C4: producer %d has epoch %d sequence %d behind epoch %d sequence %d, on node %d", id, now.epoch, now.seq, was.epoch, was.seq, n.id)
	}
	if !partitionlog.IsFeeder(id) {
		now.seq += b.LastOffsetDelta()
	}
	x.last[id] = now
}

// answered takes note of what a client was told.
func (x *truth) answered(value string, base record.Offset) {
	x.count.acks++
	x.acks[value] = base
	x.acked = max(x.acked, base+1)
}

// check compares what clients were told with what is there in the end, on every
// node that follows.
func (x *truth) check() {
	w := x.w
	for _, value := range sorted(x.acks) {
		base := x.acks[value]
		if at, ok := x.values[value]; !ok || at != base {
			w.violate("C1: %s was acknowledged at %d, and is at %d (%v)", value, base, at, ok)
		}
	}
	for _, value := range sorted(x.refused) {
		if at, ok := x.values[value]; ok {
			w.violate("C2: %s was refused, and is at %d", value, at)
		}
	}
	for base, sum := range x.reads {
		if known, ok := x.batches[base]; !ok || known.sum != sum {
			w.violate("C5: a reader saw a batch at %d that is not there", base)
		}
	}
	for _, id := range w.ids {
		if n := w.nodes[id]; n.core != nil && !n.core.view.Unclean && n.hw == x.end {
			x.checkTransactions(n)
			x.checkAlike(n)
			x.checkTable(n)
		}
	}
}

func sorted[V any](m map[string]V) []string {
	return slices.Sorted(maps.Keys(m))
}

// checkTransactions reads as a client does that wants what is committed.
func (x *truth) checkTransactions(n *simNode) {
	start, stable := record.Offset(n.shared.localStart.Load()), record.Offset(n.shared.lastStable.Load())
	aborted := n.shared.producers.State.Aborted(start, stable)
	slices.SortFunc(aborted, func(a, b partitionlog.Aborted) int { return int(a.First - b.First) })
	visible, skip := map[string]bool{}, map[int64]bool{}
	for _, e := range n.disk.image.entries {
		b := record.Batch(e.data)
		if e.count() == 0 || b.BaseOffset() >= stable || b.BaseOffset() < start {
			continue
		}
		for len(aborted) > 0 && aborted[0].First <= b.LastOffset() {
			skip[aborted[0].Producer] = true
			aborted = aborted[1:]
		}
		switch {
		case b.Control():
			delete(skip, b.ProducerID())
		case !b.Transactional() || !skip[b.ProducerID()]:
			eachRecord(b, func(_ record.Offset, _, value string) { visible[value] = true })
		}
	}
	for _, txn := range x.txns {
		for _, value := range txn.values {
			at, there := x.values[value]
			switch {
			case !txn.done || there && at < start:
			case txn.commit && !visible[value] && !x.superseded(at):
				x.w.violate("C7: %s of a committed transaction, at %d, is not seen on node %d", value, at, n.id)
			case !txn.commit && visible[value]:
				x.w.violate("C7: %s of an aborted transaction, at %d, is seen on node %d", value, at, n.id)
			}
		}
	}
}

// valueIn is the value of a batch's only record; "" of a marker.
func valueIn(b record.Batch) string {
	if b.Control() || b.Count() == 0 {
		return ""
	}
	payload, _, err := b.Payload(record.DefaultLimits)
	if err != nil {
		panic(fmt.Sprintf("batch at %d: %v", b.BaseOffset(), err))
	}
	it := record.Iterate(payload, b.Count())
	it.Next()
	return string(it.Value())
}

package partition

import (
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// Some worlds have a compacted topic. Each node compacts for itself, when it
// likes, and what it sends to others has come from its disk: so a replica that was
// away is filled with what one leader has left, and then with what another has.

// tabled is a record of a table, as it was when it was committed.
type tabled struct{ key, value, batch string }

const (
	tableKeys  = 5 // of a client
	tableWidth = 4 // records in a batch, at most
)

// batch is the next batch of c: value is that of its first record.
func (c *client) batch(value string) record.Batch {
	if !c.w.table {
		return simBatch(value)
	}
	var b record.Builder
	b.At = 1
	for i := range 1 + int(c.w.pick(tableWidth)) {
		key, v := fmt.Appendf(nil, "%s %d", c.name, (c.n+i)%tableKeys), value
		if i > 0 {
			v = fmt.Sprintf("%s+%d", value, i)
		}
		b.Add(key, []byte(v))
	}
	if c.w.deletesExpire {
		c.addShortLived(&b)
	}
	return b.Batch()
}

// eachRecord gives what is in b. Of a marker the value is "".
func eachRecord(b record.Batch, fn func(at record.Offset, key, value string)) {
	payload, _, err := b.Payload(record.DefaultLimits)
	if err != nil {
		panic(fmt.Sprintf("batch at %d: %v", b.BaseOffset(), err))
	}
	for it := record.Iterate(payload, b.Count()); it.Next(); {
		value := string(it.Value())
		if b.Control() {
			value = ""
		}
		fn(b.BaseOffset()+record.Offset(it.OffsetDelta()), string(it.Key()), value)
	}
}

// shorten lets a message have some of its entries only: a leader may send as few
// as it likes at a time.
func (w *world) shorten(m *raftpb.Message) *raftpb.Message {
	if n := len(m.Entries); w.table && n > 1 && m.GetType() == raftpb.MsgApp && w.chance(0.3) {
		m.Entries = m.Entries[:1+w.pick(int64(n-1))]
	}
	return m
}

// compactor lets nodes compact.
func (w *world) compactor(stop *bool) {
	var turn func()
	turn = func() {
		if *stop || w.fault != "" {
			return
		}
		w.after(50*ms+w.pick(500*ms), turn)
		n := w.nodes[w.ids[w.pick(int64(len(w.ids)))]]
		if n.core != nil && !n.core.view.Unclean {
			n.guard(n.compact)
		}
	}
	w.after(w.pick(second), turn)
}

// compact leaves out what was superseded below some offset, as a pass over a
// store does.
func (n *simNode) compact() {
	i, c := &n.disk.image, n.core
	var ends []record.Offset
	for _, e := range i.entries {
		if e.count() > 0 && e.Last >= i.start && e.Last < c.view.Stable && e.Last+1 < i.end {
			ends = append(ends, e.Last+1)
		}
	}
	if len(ends) == 0 {
		return
	}
	n.compactTo(ends[n.w.pick(int64(len(ends)))])
}

func (n *simNode) compactTo(to record.Offset) {
	i, c := &n.disk.image, n.core
	retention := 24 * time.Hour
	if n.w.deletesExpire {
		retention = 0
	}
	c.view.Now = n.w.now / ms
	cleanable, lastCleaned := c.cleanableTo(), uint64(0)
	n.w.truth.count.compactions++
	n.w.trace("%d compacts %d to %d", n.id, i.start, to)
	in := func(e simEntry) bool { return e.count() > 0 && e.Last >= i.start && e.Last < to }
	cleaner := partitionlog.NewCleaner(1<<16, c.producers.State.Producer, c.producers.State.Aborted(i.start, to), retention, n.w.now/ms)
	cleaner.Begin(i.start)
	for _, e := range i.entries {
		if in(e) {
			if _, err := cleaner.Learn(e.data); err != nil {
				panic(err)
			}
		}
	}
	cleaner.Begin(i.start)
	var left []simEntry
	base := none
	for _, e := range i.entries {
		if !in(e) {
			left = append(left, e)
			continue
		}
		if base == none {
			base = e.Base
		}
		cleaner.Expired, cleaner.KeepExpired = 0, e.Index > cleanable
		out, err := cleaner.Clean(slices.Clone(e.data), e.Last+1 == to, nil)
		if err != nil {
			panic(err)
		}
		if cleaner.Expired > 0 && !cleaner.KeepExpired {
			lastCleaned = e.Index
		}
		if out == nil {
			continue // its offsets fall to the next one
		}
		e.Base, e.data, e.Bytes, e.MaxTime = base, out, len(out), record.Batch(out).MaxTimestamp()
		left, base = append(left, e), none
	}
	i.entries = left
	if lastCleaned > 0 {
		n.noteCleaned(lastCleaned, cleaner.Gone)
	}
}

// tabulate takes note of the records of b, which were shown for the first time.
func (x *truth) tabulate(value string, b record.Batch) {
	eachRecord(b, func(at record.Offset, key, v string) { x.records[at] = tabled{key, v, value} })
}

// same compares what node n shows of a table with what was shown before.
func (x *truth) same(n *simNode, b record.Batch) {
	eachRecord(b, func(at record.Offset, key, value string) {
		if was, ok := x.records[at]; !ok || was.key != key || was.value != value {
			x.w.violate("C5: node %d has %q at %d, and %q was shown there", n.id, value, at, was.value)
		}
	})
}

// read takes note of a batch that a reader sees.
func (x *truth) read(b record.Batch) {
	if !x.w.table {
		x.reads[b.BaseOffset()] = crc32.ChecksumIEEE(b)
		return
	}
	eachRecord(b, func(at record.Offset, _, value string) { x.seen[at] = value })
}

// newest is where the newest record of each key lies that was not aborted.
func (x *truth) newest() map[string]record.Offset {
	aborted := map[string]bool{}
	for _, txn := range x.txns {
		for _, value := range txn.values {
			aborted[value] = !txn.commit
		}
	}
	at := map[string]record.Offset{}
	for o, r := range x.records {
		if r.batch != "" && !aborted[r.batch] {
			at[r.key] = max(at[r.key], o)
		}
	}
	return at
}

// superseded says whether a newer record has the key of the one at offset at.
func (x *truth) superseded(at record.Offset) bool {
	return x.w.table && x.newest()[x.records[at].key] > at
}

// checkTable looks whether node n has the newest record of each key, and nothing
// that was not there.
func (x *truth) checkTable(n *simNode) {
	if !x.w.table {
		return
	}
	has := map[record.Offset]bool{}
	for _, e := range n.disk.image.entries {
		if e.count() > 0 && e.Last < n.hw {
			x.same(n, e.data)
			eachRecord(e.data, func(at record.Offset, _, _ string) { has[at] = true })
		}
	}
	start := record.Offset(n.shared.logStart.Load())
	newest := x.newest()
	for _, key := range sorted(newest) {
		if at := newest[key]; at >= start && !has[at] && x.records[at].value != "" {
			x.w.violate("C1: node %d lacks the newest record of %q, at %d", n.id, key, at)
		}
	}
	for at := range has {
		r := x.records[at]
		if tombstone := newest[r.key]; r.value != "" && at >= start && at < tombstone && !has[tombstone] {
			x.w.violate("node %d has %q at %d, and lacks its tombstone at %d", n.id, r.key, at, tombstone)
		}
	}
	for at, value := range x.seen {
		if x.records[at].value != value {
			x.w.violate("C5: a reader saw %q at %d, where %q is", value, at, x.records[at].value)
		}
	}
}

// checkAlike compares what n knows beside its log with what the leader knows.
func (x *truth) checkAlike(n *simNode) {
	lead := x.w.leader()
	if lead == nil || lead == n {
		return
	}
	type producer struct {
		id    int64
		epoch int16
		seq   int32
		txn   record.Offset
	}
	known := func(n *simNode) (list []producer) {
		for _, p := range n.core.producers.State.Producers() {
			list = append(list, producer{p.ID, p.Epoch, p.LastSeq(), p.TxnFirst})
		}
		return list
	}
	if a, b := known(n), known(lead); !slices.Equal(a, b) {
		x.w.violate("C3: node %d knows producers %v, and its leader %v", n.id, a, b)
	}
	if a, b := n.shared.lastStable.Load(), lead.shared.lastStable.Load(); a != b {
		x.w.violate("C7: the last stable offset of node %d is %d, and that of its leader %d", n.id, a, b)
	}
	epochs := func(n *simNode) []partitionlog.Epoch { // that of the last leader may not have come yet
		return slices.DeleteFunc(n.core.producers.State.Epochs(), func(e partitionlog.Epoch) bool { return e.Start >= n.hw })
	}
	if a, b := epochs(n), epochs(lead); !slices.Equal(a, b) {
		x.w.violate("C6: node %d knows epochs %v, and its leader %v", n.id, a, b)
	}
}

// moveBatches is what movesBatches does.
func (n *simNode) moveBatches(m *raftpb.Message) {
	if m.GetType() != raftpb.MsgApp || m.GetIndex() != n.core.tail.last {
		return
	}
	at := n.core.tail.end
	for _, e := range m.GetEntries() {
		if b := record.Batch(e.GetData()); e.GetType() == raftpb.EntryNormal && len(b) >= record.HeaderSize {
			record.SetBaseOffset(b, at)
			at = b.LastOffset() + 1
		}
	}
}

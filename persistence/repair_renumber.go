package persistence

import (
	"github.com/sluicehq/sluice/persistence/record"
)

// mendEntries lets a raft log go on behind every entry that may have been. Raft begins
// anew there with all that is left, so that members which come later get it as well.
func (r *repair) mendEntries(l *Log, v *survey, p *pass, end record.Offset) error {
	if err := r.kv.loadLast(l); err != nil {
		l.lastIndex.Store(0)
	}
	last := l.lastEntry()
	if v.lastEntry.Index > last.Index {
		last.Index = v.lastEntry.Index
	}
	last.Term = max(last.Term, v.lastEntry.Term)
	last.Index += doubtSkip
	m := Mark{EntryID: last, Next: end}
	n := &renumbering{l: l, last: last, index: reindexer{l: l}, pass: p}
	if err := l.scanStored(l.gen.Load(), l.Start(), n.take); err != nil {
		return err
	}
	if n.begun {
		m.Next = n.begin
	}
	if err := n.index.finish(m.Set(l)); err != nil {
		return err
	}
	l.lastIndex.Store(n.last.Index)
	l.lastTerm.Store(n.last.Term)
	return nil
}

// renumbering gives the batches of a raft log the indexes behind last, in its term, and
// puts blank ones where some are missing.
type renumbering struct {
	l           *Log
	last        EntryID
	begun       bool
	begin, next record.Offset
	index       reindexer
	pass        *pass
	buf         []byte
}

// take replaces one index value. The last of its successors has its key.
func (n *renumbering) take(kv KV, from record.Offset) error {
	return n.index.replace(kv, func() error { return n.l.expand(kv, from, n.batch) })
}

func (n *renumbering) batch(e Entry, value []byte) (err error) {
	n.pass.read(e.Bytes)
	var inline []byte
	if e.at.Segment == 0 {
		inline = value[headOf(value[0]):]
	}
	payload := inline
	if inline == nil {
		if payload, err = n.l.segsOf(e.at.Segment).Read(e.at, n.buf[:0]); err != nil {
			return err
		}
		n.buf = payload
	}
	// Of what was rewritten the entry counts the offsets of dropped batches as its own.
	first := max(e.Base, n.l.Start())
	e.Base = max(e.Base, record.Batch(payload).BaseOffset())
	if !n.begun {
		n.begun, n.begin = true, min(first, e.Base) // it may begin before the log does
		n.next = n.begin
	}
	for n.next < e.Base {
		end := min(e.Base, n.next+record.BlankMax)
		// Of the epoch behind it: with a newer one consumers would take all that follows
		// for cut off.
		blank := record.Blank(n.next, end, record.Batch(payload).LeaderEpoch())
		if err := n.set(Entry{Base: n.next, Last: end - 1, Bytes: len(blank), MaxTime: blank.MaxTimestamp()}, blank); err != nil {
			return err
		}
	}
	return n.set(e, inline)
}

// set stores e with the next index.
func (n *renumbering) set(e Entry, inline []byte) error {
	n.last.Index++
	e.Index, e.Term, n.next = n.last.Index, n.last.Term, e.Last+1
	return n.index.add(e, inline)
}

package repair

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/recovery"
	"github.com/sluicehq/sluice/persistence/internal/survey"
	"github.com/sluicehq/sluice/persistence/record"
)

// mendEntries lets a raft log go on behind every entry that may have been. Raft begins
// anew there with all that is left, so that members which come later get it as well.
func (r *Repair) mendEntries(l *index.Log, v *survey.Log, p *datadir.Pass, end record.Offset) error {
	if err := recovery.LoadLast(l); err != nil {
		l.SetLast(layout.EntryID{Term: l.LastEntry().Term})
	}
	last := l.LastEntry()
	if v.LastEntry.Index > last.Index {
		last.Index = v.LastEntry.Index
	}
	last.Term = max(last.Term, v.LastEntry.Term)
	last.Index += recovery.DoubtSkip
	m := layout.Mark{EntryID: last, Next: end}
	n := &renumbering{l: l, last: last, index: reindexer{l: l}, pass: p}
	if err := l.ScanStored(l.Generation(), l.Start(), n.take); err != nil {
		return err
	}
	if n.begun {
		m.Next = n.begin
	}
	head, err := lastTierHead(l)
	if err != nil {
		return err
	}
	var sets []layout.KV
	if head != nil { // it becomes the first entry
		e := layout.Entry{Base: m.Next, Last: m.Next - 1, Bytes: len(head), Index: m.Index, Term: m.Term}
		sets = append(sets, layout.KV{Key: layout.AppendKey(e, nil, l.GID), Value: layout.AppendEntry(e, nil, head)})
		m.Index--
	}
	sets = append(sets, layout.KV{Key: keys.Log(l.GID, keys.Mark), Value: m.Encode()})
	if err := n.index.finish(sets...); err != nil {
		return err
	}
	l.SetLast(n.last)
	return nil
}

// tierHeadKind is the first byte of the entry that says which objects of the tier are a partition's.
const tierHeadKind = 'T'

// lastTierHead returns the data of the last such entry that is intact, or nil. It may be in no
// snapshot yet, and a partition without it would begin another tier.
func lastTierHead(l *index.Log) (head []byte, err error) {
	mark, _ := l.Mark() // a corrupt one excludes no entry
	err = l.KV.Scan(keys.Log(l.GID, keys.Recordless), keys.AppendRecordless(nil, l.GID, mark.Index+1), func(k, v []byte) error {
		e, data, err := layout.DecodeEntry(k, v)
		if err == nil && e.Type == uint8(raftpb.EntryNormal) && len(data) > 0 && data[0] == tierHeadKind && layout.Intact(v) {
			head = slices.Clone(data)
		}
		return nil
	})
	return head, err
}

// renumbering gives the batches of a raft log the indexes behind last, in its term, and
// puts blank ones where some are missing.
type renumbering struct {
	l           *index.Log
	last        layout.EntryID
	begun       bool
	begin, next record.Offset
	index       reindexer
	pass        *datadir.Pass
	buf         []byte
}

// take replaces one index value. The last of its successors has its key.
func (n *renumbering) take(kv layout.KV, from record.Offset) error {
	return n.index.replace(kv, func() error { return n.l.Expand(kv, from, n.batch) })
}

func (n *renumbering) batch(e layout.Entry, value []byte) (err error) {
	n.pass.Read(e.Bytes)
	var inline []byte
	if e.At.Segment == 0 {
		inline = layout.InlineOf(value)
	}
	payload := inline
	if inline == nil {
		if payload, err = n.l.SegsOf(e.At.Segment).Read(e.At, n.buf[:0]); err != nil {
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
		if err := n.set(layout.Entry{Base: n.next, Last: end - 1, Bytes: len(blank), MaxTime: blank.MaxTimestamp()}, blank); err != nil {
			return err
		}
	}
	return n.set(e, inline)
}

// set stores e with the next index.
func (n *renumbering) set(e layout.Entry, inline []byte) error {
	n.last.Index++
	e.Index, e.Term, n.next = n.last.Index, n.last.Term, e.Last+1
	return n.index.add(e, inline)
}

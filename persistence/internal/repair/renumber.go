package repair

import (
	"fmt"
	"math"

	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/internal/durability"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/recovery"
	"github.com/sluicehq/sluice/persistence/internal/segscan"
	"github.com/sluicehq/sluice/persistence/internal/txnmarker"
	"github.com/sluicehq/sluice/persistence/internal/writes"
	"github.com/sluicehq/sluice/persistence/record"
)

// repairOnlyReplica keeps all that is left of a raft log without other members.
func (r *Repair) repairOnlyReplica(m *logRepair, p *datadir.Pass, w durability.Checkpoint) error {
	l, end := m.log, m.log.Next()
	state, err := readSnapshot(l)
	if err != nil {
		return err
	}
	head, outdated, err := lastTierHead(l)
	if err == nil && (outdated || r.behind) { // first: the entries that show it are dropped below
		err = recordLoss(l, max(state.headTerm, termOfHead(head))+1)
	}
	if err != nil {
		return err
	}
	unused := recovery.BehindAll(l, w)
	aborts, err := r.planAborts(m, p, state, unused)
	if err != nil {
		return err
	}
	if err := repairEntries(l, m.scan, p, head, aborts); err != nil {
		return err
	}
	if err := r.Queue.Apply(writes.Changes{Deletes: [][]byte{pendingAbortsKey(l.GID)}}); err != nil {
		return err
	}
	why := layout.SkippedByRepair
	if l.Name == metadataLog && r.disks.MainIsOlder { // its second copy is as old, and must not pass for whole
		why = layout.LostInRepair
	}
	if err := recovery.Skip(l, end, unused, why); err != nil {
		return err
	}
	return recordLoss(l, 0)
}

// repairEntries lets a raft log go on behind every entry that may have been. Raft starts
// over there with all that is left, so that members which come later get it as well.
func repairEntries(l *index.Log, v *segscan.Log, p *datadir.Pass, head []byte, aborts []abort) error {
	if err := recovery.LoadLast(l); err != nil {
		l.SetLast(layout.EntryID{Term: l.LastEntry().Term})
	}
	last := l.LastEntry()
	last.Index = max(last.Index, v.LastEntry.Index)
	last.Term = max(last.Term, v.LastEntry.Term)
	last.Index += recovery.GapAfterLoss
	m := layout.Mark{EntryID: last, Next: l.Next()}
	n := &renumbering{payloadReader: payloadReader{l: l, pass: p}, last: last, index: reindexer{l: l}, aborts: aborts}
	if err := l.ScanStored(l.Generation(), l.Start(), n.take); err != nil {
		return err
	}
	if n.begun {
		m.Next = n.begin
	}
	if err := n.abortBelow(math.MaxInt64); err != nil {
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
	l.SetEnd(max(l.Next(), n.next))
	return nil
}

// planAborts returns the markers that the log needs, and reports the transactions whose outcome is lost.
func (r *Repair) planAborts(m *logRepair, p *datadir.Pass, s snapshot, unused record.Offset) ([]abort, error) {
	pending, _, err := r.KV.Get(pendingAbortsKey(m.log.GID))
	if err != nil || !m.lostBatches && !r.behind && len(pending) == 0 {
		return nil, err
	}
	l, planner := m.log, newAbortPlanner(s)
	reader, next := payloadReader{l: l, pass: p}, l.Start()
	err = l.ScanEntries(l.Generation(), next, func(e layout.Entry, value []byte) error {
		payload, _, err := reader.read(e, value)
		if err == nil {
			planner.gap(layout.Span{First: next, Next: e.Base})
			planner.batch(payload)
			next = e.Last + 1
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	tail := layout.Span{First: next, Next: l.Next()}
	if r.behind {
		tail.Next = unused
	}
	planner.gap(tail)
	aborts := withPending(planner.finish(unused), pending, l.Next(), unused)
	for _, a := range aborts {
		if a.why != wasAborted {
			what := fmt.Sprintf("the transaction of producer %d may have lost its marker, and is aborted", a.producer)
			r.losses = append(r.losses, health.Doubt{Log: l.Name, First: a.first, Next: a.next, What: what})
		}
	}
	if len(aborts) == 0 {
		return nil, nil
	}
	return aborts, r.Queue.Apply(writes.Set(pendingAbortsKey(l.GID), encodePending(aborts, l.Next())))
}

// payloadReader reads the batches of a log, each valid until the next.
type payloadReader struct {
	l    *index.Log
	pass *datadir.Pass
	buf  []byte
}

// read also returns the payload as inline if it is in the index value.
func (r *payloadReader) read(e layout.Entry, value []byte) (payload record.Batch, inline []byte, err error) {
	r.pass.Read(e.Bytes)
	if e.At.Segment == 0 {
		inline = layout.InlineOf(value)
		return inline, inline, nil
	}
	r.buf, err = r.l.SegsOf(e.At.Segment).Read(e.At, r.buf[:0])
	return r.buf, nil, err
}

// renumbering gives the batches of a raft log the indexes behind last, in its term, and
// puts blank ones and abort markers where some are missing.
type renumbering struct {
	payloadReader
	last        layout.EntryID
	begun       bool
	begin, next record.Offset
	index       reindexer
	aborts      []abort // that are still to be added
	epoch       int32   // the leader epoch of added batches
	maxTime     int64   // of the batches so far
}

// take replaces one index value. The last of its successors has its key.
func (n *renumbering) take(kv layout.KV, from record.Offset) error {
	return n.index.replace(kv, func() error { return n.l.Expand(kv, from, n.batch) })
}

func (n *renumbering) batch(e layout.Entry, value []byte) error {
	payload, inline, err := n.read(e, value)
	if err != nil {
		return err
	}
	// Of what was rewritten the entry counts the offsets of dropped batches as its own.
	first := max(e.Base, n.l.Start())
	e.Base = max(e.Base, payload.BaseOffset())
	if !n.begun {
		n.begun, n.begin = true, min(first, e.Base) // it may begin before the log does
		n.next = n.begin
	}
	// Of the epoch behind them: with a newer one consumers would take all that follows
	// for truncated.
	n.epoch = payload.LeaderEpoch()
	if err := n.abortBelow(e.Base); err != nil {
		return err
	}
	if err := n.blankTo(e.Base); err != nil {
		return err
	}
	n.maxTime = max(n.maxTime, e.MaxTime)
	if len(n.aborts) > 0 && n.aborts[0].at == e.Base { // in the place of this commit marker
		return n.abortBelow(e.Base + 1)
	}
	return n.set(e, inline)
}

// abortBelow adds the planned markers below an offset.
func (n *renumbering) abortBelow(end record.Offset) error {
	for ; len(n.aborts) > 0 && n.aborts[0].at < end; n.aborts = n.aborts[1:] {
		a := n.aborts[0]
		marker := txnmarker.Append(nil, a.producer, a.epoch, false, 0, n.maxTime)
		record.SetBaseOffset(marker, a.at)
		record.SetLeaderEpoch(marker, n.epoch)
		if err := n.blankTo(a.at); err != nil {
			return err
		}
		if err := n.insert(marker); err != nil {
			return err
		}
	}
	return nil
}

func (n *renumbering) blankTo(end record.Offset) error {
	for n.next < end {
		if err := n.insert(record.Blank(n.next, min(end, n.next+record.BlankMax), n.epoch)); err != nil {
			return err
		}
	}
	return nil
}

func (n *renumbering) insert(b record.Batch) error {
	return n.set(layout.Entry{Base: b.BaseOffset(), Last: b.LastOffset(), Bytes: len(b), MaxTime: b.MaxTimestamp()}, b)
}

// set stores e with the next index.
func (n *renumbering) set(e layout.Entry, inline []byte) error {
	n.last.Index++
	e.Index, e.Term, n.next = n.last.Index, n.last.Term, e.Last+1
	return n.index.add(e, inline)
}

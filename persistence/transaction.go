package persistence

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/sluicehq/sluice/persistence/internal/badgerdb"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/internal/writes"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// txn builds transactions; its memory is used again and again.
type txn struct {
	c     *committer
	db    badgerdb.Txn
	arena []byte
	rows  []logindex.Row
}

// run commits what items change.
func (t *txn) run(items []item) error {
	t.arena = t.arena[:0]
	work := false
	for i := range items {
		work = work || items[i].commits()
	}
	if !work {
		return nil
	}
	defer t.c.health.Latency.End(t.c.health.Latency.Begin())
	truncation, err := t.prepareTruncation(&items[0])
	if health.IsDamage(err) && items[0].truncation().Log.Placement.Verify() != nil || errors.Is(err, ErrOffline) {
		t.c.dropOffline(items) // the truncation had to read from that disk
		truncation, err = writes.Changes{}, nil
	}
	if err == nil {
		err = t.commit(truncation, items)
	}
	if err != nil {
		return fmt.Errorf("commit: %w", err)
	}
	if c := items[0].truncation(); c != nil {
		c.Committed()
	}
	for i := range items {
		t.c.committed(items[i].size())
		items[i].schedulePacking()
	}
	if cap(t.arena) > 2*layout.TxnBytes {
		t.arena = nil
	}
	return nil
}

// commit brings a truncation's changes to disk, and items after them, in one transaction.
func (t *txn) commit(truncation writes.Changes, items []item) error {
	if err := t.db.Begin(t.c.kv); err != nil {
		return err
	}
	defer t.db.Discard()
	for _, k := range truncation.Deletes {
		t.db.Delete(k)
	}
	for _, kv := range truncation.Sets {
		t.db.Set(kv.Key, kv.Value)
	}
	for i := range items {
		switch it := &items[i]; {
		case it.b != nil:
			t.bundle(it.b)
		case it.w != nil && it.commits():
			t.write(it.w)
		}
	}
	if err := t.db.Commit(); err != nil {
		return err
	}
	t.c.advanced()
	return nil
}

// schedulePacking tells the packer of an item that Badger has taken.
func (it *item) schedulePacking() {
	switch {
	case it.b != nil:
		it.b.log.packing.Committed(it.b.entries...)
	case it.commits():
		for i := range it.w.Appends {
			it.w.Appends[i].Log.packing.Committed(it.w.Appends[i].entry())
		}
	}
}

func (t *txn) write(w *Write) {
	if w.stale != nil && w.stale() {
		w.err = writes.ErrStale
		return
	}
	for i := range w.Appends {
		a := &w.Appends[i]
		if a.Anew {
			mark := Mark{EntryID{Index: a.Index, Term: a.Term}, a.Base}.Set(a.Log)
			t.db.Set(mark.Key, mark.Value)
			continue
		}
		e := a.entry()
		inline := a.Payload
		if w.segs && (a.Count > 0 || len(inline) > recordlessInline) {
			inline = nil
		}
		t.entry(a.Log.index.GID, e, inline)
	}
	for i := range w.parts {
		t.position(w.parts[i].log, w.parts[i].pos)
	}
	for _, tr := range w.Trims {
		to := min(tr.To, tr.Log.Next())
		if w.resets() && tr.Log == w.Appends[0].Log {
			to = tr.To
		}
		t.first(tr.Log, to)
	}
	for _, kv := range w.Sets {
		t.db.Set(kv.Key, kv.Value)
	}
	for _, k := range w.Deletes {
		t.db.Delete(k)
	}
}

func (t *txn) bundle(b *bundle) {
	index := b.log.index.WriterAt(keys.Entry(b.log.index.GID, 0))
	index.Rows = t.rows
	for _, e := range b.entries {
		if e.Records() {
			index.Add(e, nil)
		} else {
			t.entry(b.log.index.GID, e, nil)
		}
	}
	for _, kv := range index.Take() {
		t.db.Set(kv.Key, kv.Value)
	}
	t.rows = index.Rows
	t.position(b.log, b.pos)
	for _, other := range b.also {
		t.bundle(other)
	}
	err := layout.ReadMeta(b.changes, layout.MetaVisitor{
		Set:    func(k, v []byte) error { t.db.Set(k, v); return nil },
		Delete: func(k []byte) error { t.db.Delete(k); return nil },
		Trim: func(gid uint32, to record.Offset) error {
			if l := t.c.byGID(gid); l != nil {
				t.first(l, min(to, l.Next()))
			}
			return nil
		},
	})
	t.db.Fail(err)
}

func (t *txn) entry(gid uint32, e Entry, inline []byte) {
	from := len(t.arena)
	t.arena = layout.AppendKey(e, t.arena, gid)
	mid := len(t.arena)
	t.arena = layout.AppendEntry(e, t.arena, inline)
	t.db.Set(t.arena[from:mid:mid], t.arena[mid:len(t.arena):len(t.arena)])
}

// position notes up to where the frames of l are accounted for.
func (t *txn) position(l *Log, p segment.Position) {
	if p.Segment == 0 {
		return // nothing of it lies in a segment
	}
	from := len(t.arena)
	t.arena = keys.AppendLog(t.arena, l.index.GID, keys.Position)
	mid := len(t.arena)
	t.arena = layout.AppendPosition(t.arena, p)
	t.db.Set(t.arena[from:mid:mid], t.arena[mid:len(t.arena):len(t.arena)])
}

// first moves the start of l, never back.
func (t *txn) first(l *Log, to record.Offset) {
	if to <= l.appends.stored {
		return
	}
	l.appends.stored = to
	from := len(t.arena)
	t.arena = keys.AppendLog(t.arena, l.index.GID, keys.Start)
	mid := len(t.arena)
	t.arena = binary.BigEndian.AppendUint64(t.arena, uint64(to))
	t.db.Set(t.arena[from:mid:mid], t.arena[mid:len(t.arena):len(t.arena)])
}

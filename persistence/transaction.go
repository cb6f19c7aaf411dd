package persistence

import (
	"encoding/binary"
	"fmt"

	"github.com/dgraph-io/badger/v4"

	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// txn builds transactions; its memory is used again and again.
type txn struct {
	c         *committer
	db        *badger.Txn
	arena     []byte
	entries   []*badger.Entry
	rows      []logindex.Row
	used      int
	losers    [][]byte // keys of entries that go with the next transaction
	survivors []KV     // see cutting.survivors
	err       error
	bytes     int // at most what the transaction adds to the write-ahead log
}

// run commits what items change.
func (t *txn) run(items []item) error {
	t.arena, t.used, t.err = t.arena[:0], 0, nil
	work := false
	for i := range items {
		work = work || items[i].commits()
	}
	if !work {
		return nil
	}
	defer t.c.health.latency.end(t.c.health.latency.begin())
	if err := t.cut(&items[0]); err != nil {
		return fmt.Errorf("commit: %w", err)
	}
	if err := segment.Before(t.c.opt.Faults, OpCommit, t.c.dir.path); err != nil {
		return fmt.Errorf("commit: %w", err)
	}
	t.db = t.c.kv.versions.write()
	defer t.db.Discard()
	for _, k := range t.losers {
		t.delete(k)
	}
	for _, kv := range t.survivors {
		t.set(kv.Key, kv.Value)
	}
	t.losers, t.survivors = nil, nil
	for i := range items {
		switch it := &items[i]; {
		case it.b != nil:
			t.bundle(it.b)
		case it.w != nil && it.commits():
			t.write(it.w)
		}
	}
	if err := t.commit(); err != nil {
		return fmt.Errorf("commit: %w", err)
	}
	if c := items[0].cut(); c != nil {
		c.log.editor.truncations.Add(1)
	}
	for i := range items {
		t.c.committed(items[i].size())
		t.c.packer.committed(&items[i])
	}
	if cap(t.arena) > 2*txnBytes {
		t.arena = nil
	}
	return nil
}

// commit numbers the transaction and brings it to disk.
func (t *txn) commit() error {
	seq := t.c.sequence.Load() + 1
	t.sequence(seq)
	if t.err != nil {
		return t.err
	}
	if err := t.c.kv.commit(t.db, t.bytes+walKeyBytes); err != nil {
		return err
	}
	t.bytes = 0
	t.c.sequence.Store(seq)
	t.c.witness.touch()
	return nil
}

func (t *txn) write(w *Write) {
	if w.edit.stale() {
		w.err = errStaleEdit
		return
	}
	for i := range w.Appends {
		a := &w.Appends[i]
		if a.Anew {
			t.anew(a.Log, Mark{EntryID{a.Index, a.Term}, a.Base})
			continue
		}
		e := a.entry()
		inline := a.Payload
		if w.segs && (a.Count > 0 || len(inline) > recordlessInline) {
			inline = nil
		}
		t.entry(a.Log.gid, e, inline)
	}
	for i := range w.parts {
		t.position(w.parts[i].log, w.parts[i].pos)
	}
	for _, tr := range w.Trims {
		to := min(tr.To, tr.Log.Next())
		if w.anew() && tr.Log == w.Appends[0].Log {
			to = tr.To
		}
		t.first(tr.Log, to)
	}
	for _, kv := range w.Sets {
		t.set(kv.Key, kv.Value)
	}
	for _, k := range w.Deletes {
		t.delete(k)
	}
}

func (t *txn) bundle(b *bundle) {
	index := b.log.indexWriterAt(entryKey(b.log.gid, 0))
	index.rows = t.rows
	for _, e := range b.entries {
		if e.Records() && index.runs {
			index.add(e, nil)
		} else {
			t.entry(b.log.gid, e, nil)
		}
	}
	for _, kv := range index.take() {
		t.set(kv.Key, kv.Value)
	}
	t.rows = index.rows
	t.position(b.log, b.pos)
	for _, other := range b.also {
		t.bundle(other)
	}
	err := readMeta(b.changes, changes{
		set:    func(k, v []byte) error { t.set(k, v); return nil },
		delete: func(k []byte) error { t.delete(k); return nil },
		trim: func(gid uint32, to record.Offset) error {
			if l := t.c.byGID(gid); l != nil {
				t.first(l, min(to, l.Next()))
			}
			return nil
		},
	})
	if t.err == nil {
		t.err = err
	}
}

func (t *txn) entry(gid uint32, e Entry, inline []byte) {
	from := len(t.arena)
	t.arena = e.appendKey(t.arena, gid)
	mid := len(t.arena)
	t.arena = e.append(t.arena, inline)
	t.set(t.arena[from:mid:mid], t.arena[mid:len(t.arena):len(t.arena)])
}

// position notes up to where the frames of l are accounted for.
func (t *txn) position(l *Log, p segment.Position) {
	if p.Segment == 0 {
		return // nothing of it lies in a segment
	}
	from := len(t.arena)
	t.arena = appendLogKey(t.arena, l.gid, 'p')
	mid := len(t.arena)
	t.arena = appendPosition(t.arena, p)
	t.set(t.arena[from:mid:mid], t.arena[mid:len(t.arena):len(t.arena)])
}

// first moves the start of l, never back.
func (t *txn) first(l *Log, to record.Offset) {
	if to <= l.stored {
		return
	}
	l.stored = to
	from := len(t.arena)
	t.arena = appendLogKey(t.arena, l.gid, 'f')
	mid := len(t.arena)
	t.arena = binary.BigEndian.AppendUint64(t.arena, uint64(to))
	t.set(t.arena[from:mid:mid], t.arena[mid:len(t.arena):len(t.arena)])
}

// sequence numbers the transaction.
func (t *txn) sequence(seq uint64) {
	from := len(t.arena)
	t.arena = sequenceKey(t.arena, seq)
	t.set(t.arena[from:len(t.arena):len(t.arena)], nil)
	low, to := t.c.seqs.expire(t.c.dir.badgerDir(), seq)
	for ; low < to; low++ {
		from := len(t.arena)
		t.arena = sequenceKey(t.arena, low)
		t.delete(t.arena[from:len(t.arena):len(t.arena)])
	}
}

func (t *txn) set(key, value []byte) {
	if t.err != nil {
		return
	}
	if t.used == len(t.entries) {
		t.entries = append(t.entries, new(badger.Entry))
	}
	e := t.entries[t.used]
	t.used++
	*e = badger.Entry{Key: key, Value: value}
	t.err = t.db.SetEntry(e)
	t.bytes += len(key) + len(value) + walKeyBytes
}

func (t *txn) delete(key []byte) {
	if t.err == nil {
		t.err = t.db.Delete(key)
		t.bytes += len(key) + walKeyBytes
	}
}

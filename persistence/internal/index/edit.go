package index

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/sluicehq/sluice/persistence/internal/badgerdb"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/internal/writes"
	"github.com/sluicehq/sluice/persistence/record"
)

// Editor orders the changes to index values that are already stored.
type Editor struct {
	// The lock is held from reading values until their replacement or deletion is committed, and while
	// pack segments are written or freed. The committer never takes it.
	sync.Mutex
	// truncations grows before and after each commit that truncates the log. The committer refuses
	// an edit that has seen another number.
	truncations atomic.Uint64
	// moves grows after an edit's commit and before the old places are freed. A read that fails
	// is repeated if it has changed.
	moves atomic.Uint64
}

// Edit is one replacement of index values. It begins before they are read.
type Edit struct {
	log         *Log
	truncations uint64
	readerCount uint64 // as readers count them
}

// BeginEdit needs the editor's lock.
func (l *Log) BeginEdit() Edit {
	return Edit{l, l.Editor.truncations.Load(), l.Truncations.number.Load()}
}

func (e Edit) stale() bool { return e.log.Editor.truncations.Load() != e.truncations }

// Disturbed reports whether a truncation may explain what a scan has missed. It waits for one
// that is under way.
func (e Edit) Disturbed() bool { return e.log.Truncations.since(e.readerCount) || e.stale() }

// Commit replaces old with sets in one transaction.
func (e Edit) Commit(old []layout.KV, sets ...layout.KV) error {
	w, garbage := writes.Changes{Sets: sets}, 0
	kept := make(map[string]bool, len(sets))
	for _, kv := range sets {
		kept[string(kv.Key)] = true
	}
	for _, kv := range old {
		if garbage += badgerdb.GarbageOf(kv.Key, kv.Value); !kept[string(kv.Key)] {
			w.Deletes = append(w.Deletes, kv.Key)
		}
	}
	defer e.log.Editor.moves.Add(1)
	return e.log.Purger.Commit(w, int64(garbage), e.stale)
}

// An unpacked run has so many rows. Fewer are smaller as entries of their own.
const (
	unpackedMin = 3
	UnpackedMax = 512
)

// Writer makes the index values of ascending batches, without writing to a segment.
type Writer struct {
	key  func(last record.Offset) []byte
	Rows []logindex.Row
	sets []layout.KV
}

// WriterAt writes beside the index key k.
func (l *Log) WriterAt(k []byte) *Writer {
	prefix := slices.Clip(slices.Clone(k[:len(k)-8]))
	return &Writer{key: func(last record.Offset) []byte { return keys.AppendOffset(prefix, last) }}
}

// AnyWriter writes wherever each offset is looked for. The caller ends a run where the generation does.
func (l *Log) AnyWriter() *Writer {
	return &Writer{key: l.StoredKey}
}

// Add takes a batch with its payload, or with its place if inline is nil.
func (w *Writer) Add(e layout.Entry, inline []byte) {
	if n := len(w.Rows); inline != nil || n == UnpackedMax || n > 0 && w.Rows[n-1].Last+1 != e.Base {
		w.endRun()
	}
	if inline != nil {
		w.sets = append(w.sets, layout.KV{Key: w.key(e.Last), Value: layout.AppendEntry(e, nil, inline)})
	} else {
		w.Rows = append(w.Rows, layout.RowOf(e))
	}
}

func (w *Writer) endRun() {
	if len(w.Rows) >= unpackedMin {
		r := logindex.Unpacked(w.Rows)
		w.sets = append(w.sets, layout.KV{Key: w.key(r.Last), Value: r.Encode()})
	} else {
		for _, row := range w.Rows {
			w.sets = append(w.sets, layout.KV{Key: w.key(row.Last), Value: layout.AppendEntry(layout.RowEntry(row), nil, nil)})
		}
	}
	w.Rows = w.Rows[:0]
}

// Take returns the values so far.
func (w *Writer) Take() (sets []layout.KV) {
	w.endRun()
	sets, w.sets = w.sets, nil
	return sets
}

// RowsBefore returns the values that keep the batches of kv which end before to.
func (l *Log) RowsBefore(kv layout.KV, to record.Offset) ([]layout.KV, error) {
	w := l.WriterAt(kv.Key)
	err := l.expandLive(kv, 0, func(e layout.Entry, _ []byte) error {
		if e.Last >= to {
			return badgerdb.ErrStop
		}
		w.Add(e, nil)
		return nil
	})
	return w.Take(), badgerdb.IgnoreStop(err)
}

// RewindCursor returns the change, if any is needed, that has packing look at offset again.
func (l *Log) RewindCursor(offset record.Offset) ([]layout.KV, error) {
	if cursor, err := l.KV.Offset(keys.Cursor(l.GID)); err != nil || cursor <= offset {
		return nil, err
	}
	return []layout.KV{{Key: keys.Cursor(l.GID), Value: keys.AppendOffset(nil, offset)}}, nil
}

package persistence

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/record"
)

// editor orders the changes to index values that are already stored.
type editor struct {
	// mu is held from reading values until their replacement or deletion is committed, and while
	// pack segments are written or freed. The committer never takes it.
	mu sync.Mutex
	// truncations grows before and after each commit that truncates the log. The committer refuses
	// an edit that has seen another number.
	truncations atomic.Uint64
	// moves grows after an edit's commit and before the old places are freed. A read that fails
	// is repeated if it has changed.
	moves atomic.Uint64
}

// errStaleEdit says that the log was truncated or compacted during an edit, which had no effect.
var errStaleEdit = errors.New("the log was truncated or compacted meanwhile")

// edit is one replacement of index values. It begins before they are read.
type edit struct {
	log         *Log
	truncations uint64
	cuts        uint64 // as readers count them
}

// beginEdit needs l.editor.mu.
func (l *Log) beginEdit() edit { return edit{l, l.editor.truncations.Load(), l.number.Load()} }

func (e edit) stale() bool { return e.log != nil && e.log.editor.truncations.Load() != e.truncations }

// disturbed reports whether a truncation may explain what a scan has missed. It waits for one
// that is under way.
func (e edit) disturbed() bool { return e.log.cutSince(e.cuts) || e.stale() }

// commit replaces old with sets in one transaction.
func (e edit) commit(old []KV, sets ...KV) error {
	w, garbage := &Write{Sets: sets, edit: e}, 0
	kept := make(map[string]bool, len(sets))
	for _, kv := range sets {
		kept[string(kv.Key)] = true
	}
	for _, kv := range old {
		if garbage += garbageOf(kv.Key, kv.Value); !kept[string(kv.Key)] {
			w.Deletes = append(w.Deletes, kv.Key)
		}
	}
	defer e.log.editor.moves.Add(1)
	return e.log.tender.purger.commit(w, int64(garbage))
}

// An unpacked run has so many rows. Fewer are smaller as entries of their own.
const (
	unpackedMin = 3
	unpackedMax = 512
)

// indexWriter makes the index values of ascending batches, without writing to a segment.
type indexWriter struct {
	key  func(last record.Offset) []byte
	runs bool // the store's format allows them
	rows []logindex.Row
	sets []KV
}

// indexWriterAt writes beside the index key k.
func (l *Log) indexWriterAt(k []byte) *indexWriter {
	prefix := slices.Clip(slices.Clone(k[:len(k)-8]))
	return &indexWriter{key: func(last record.Offset) []byte { return appendOffset(prefix, last) }, runs: l.dir.has(packedFormat)}
}

// anyIndexWriter writes wherever each offset is looked for. The caller ends a run where the generation does.
func (l *Log) anyIndexWriter() *indexWriter {
	return &indexWriter{key: l.storedKey, runs: l.dir.has(packedFormat)}
}

// add takes a batch with its payload, or with its place if inline is nil.
func (w *indexWriter) add(e Entry, inline []byte) {
	if n := len(w.rows); inline != nil || n == unpackedMax || n > 0 && w.rows[n-1].Last+1 != e.Base {
		w.endRun()
	}
	if inline != nil {
		w.sets = append(w.sets, KV{w.key(e.Last), e.append(nil, inline)})
	} else {
		w.rows = append(w.rows, e.row())
	}
}

func (w *indexWriter) endRun() {
	if w.runs && len(w.rows) >= unpackedMin {
		r := logindex.Unpacked(w.rows)
		w.sets = append(w.sets, KV{w.key(r.Last), r.Encode()})
	} else {
		for _, row := range w.rows {
			w.sets = append(w.sets, KV{w.key(row.Last), rowEntry(row).append(nil, nil)})
		}
	}
	w.rows = w.rows[:0]
}

// take returns the values so far.
func (w *indexWriter) take() (sets []KV) {
	w.endRun()
	sets, w.sets = w.sets, nil
	return sets
}

// rowsBefore returns the values that keep the batches of kv which end before to.
func (l *Log) rowsBefore(kv KV, to record.Offset) ([]KV, error) {
	w := l.indexWriterAt(kv.Key)
	err := l.expandLive(kv, 0, func(e Entry, _ []byte) error {
		if e.Last >= to {
			return errStop
		}
		w.add(e, nil)
		return nil
	})
	return w.take(), ignoreStop(err)
}

// cursorKey has the offset below which the log is packed. A lower value is always safe.
func cursorKey(gid uint32) []byte { return logKey(gid, 'k') }

// rewindCursor returns the change, if any is needed, that has packing look at offset again.
func (l *Log) rewindCursor(offset record.Offset) ([]KV, error) {
	if cursor, err := l.kv.offset(cursorKey(l.gid)); err != nil || cursor <= offset {
		return nil, err
	}
	return []KV{{cursorKey(l.gid), appendOffset(nil, offset)}}, nil
}

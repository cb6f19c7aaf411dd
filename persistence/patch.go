package persistence

import (
	"errors"
	"fmt"
	"os"

	"github.com/sluicehq/sluice/persistence/record"
)

// OnDamage has fn told of each damage that any reader of the log meets. fn must not block.
func (l *Log) OnDamage(fn func(*ErrDamaged)) { l.onDamage.Store(&fn) }

// Patch replaces the damaged batch of e with another replica's copy of the same Raft entry,
// and returns when that is on disk. partial says that the batch can be read again, but its
// segment is beyond repair: the log should be copied again when that is safe.
func (l *Log) Patch(e Entry, batch []byte) (partial bool, err error) {
	if len(batch) != e.Bytes || len(batch) < record.HeaderSize || record.Batch(batch).Validate() != nil {
		return false, errors.New("the other replica's batch differs; it may have been compacted")
	}
	// The checkpoint also keeps the next start from replaying a damaged shared frame.
	if err := errors.Join(l.queue.flushLazy(), l.queue.checkpoint(nil)); err != nil {
		return false, err
	}
	l.editor.mu.Lock()
	defer l.editor.mu.Unlock()
	edit := l.beginEdit()
	now, old, err := l.entryAt(e.Last)
	if err != nil {
		return false, err
	}
	if now.Index != e.Index || now.Term != e.Term || now.Bytes != e.Bytes {
		return false, fmt.Errorf("entry %d was truncated, trimmed or compacted meanwhile", e.Index)
	}
	segs := l.segsOf(now.at.Segment)
	if now.at.Segment != 0 {
		info, err := os.Stat(segs.Path(now.at.Segment))
		partial = err != nil || info.Size() < now.at.Offset+int64(now.at.Bytes)
	}
	// Into Badger if it fits: that avoids a bad sector, and the frame's header may be damaged too.
	if len(batch) > patchLimit(old) && now.at.Segment != 0 {
		if now.at.CRC, err = segs.Overwrite(now.at, batch); err != nil {
			return false, err
		}
		batch, partial = nil, true
	}
	w, first := l.indexWriterAt(old.Key), now.Base
	err = l.expand(old, 0, func(other Entry, _ []byte) error {
		if first = min(first, other.Base); other.Last == now.Last {
			w.add(now, batch)
		} else {
			w.add(other, nil)
		}
		return nil
	})
	rewind, failed := l.rewindCursor(first)
	if err = errors.Join(err, failed); err != nil {
		return false, err
	}
	return partial, edit.commit([]KV{old}, append(w.take(), rewind...)...)
}

// patchLimit is the largest batch that fits into one transaction with the other rows of its index value.
func patchLimit(kv KV) int {
	const rowBytes, slack = 48, 4 << 10
	x, _ := decodeValue(kv.Key, kv.Value) // the caller has read it
	return txnBytes - slack - x.Batches*rowBytes
}

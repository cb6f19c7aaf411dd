package batchio

import (
	"errors"
	"fmt"

	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/record"
)

// Patch implements persistence.Log.Patch.
func Patch(l *index.Log, e layout.Entry, batch []byte) (partial bool, err error) {
	if len(batch) != e.Bytes || len(batch) < record.HeaderSize || record.Batch(batch).Validate() != nil {
		return false, errors.New("the other replica's batch differs; it may have been compacted")
	}
	// The checkpoint also keeps the next start from replaying a damaged shared frame.
	if err := errors.Join(l.Queue.FlushLazy(), l.Queue.Checkpoint(nil)); err != nil {
		return false, err
	}
	l.Editor.Lock()
	defer l.Editor.Unlock()
	edit := l.BeginEdit()
	now, old, err := l.EntryAt(e.Last)
	if err != nil {
		return false, err
	}
	if now.Index != e.Index || now.Term != e.Term || now.Bytes != e.Bytes {
		return false, fmt.Errorf("entry %d was truncated, trimmed or compacted meanwhile", e.Index)
	}
	segs := l.SegsOf(now.At.Segment)
	if now.At.Segment != 0 {
		partial = !segs.Reaches(now.At.Segment, now.At.Offset+int64(now.At.Bytes))
	}
	// Into Badger if it fits: that avoids a bad sector, and the frame's header may be damaged too.
	if len(batch) > patchLimit(old) && now.At.Segment != 0 {
		if now.At.CRC, err = segs.Overwrite(now.At, batch); err != nil {
			return false, err
		}
		batch, partial = nil, true
	}
	w, first := l.WriterAt(old.Key), now.Base
	err = l.Expand(old, 0, func(other layout.Entry, _ []byte) error {
		if first = min(first, other.Base); other.Last == now.Last {
			w.Add(now, batch)
		} else {
			w.Add(other, nil)
		}
		return nil
	})
	rewind, failed := l.RewindCursor(first)
	if err = errors.Join(err, failed); err != nil {
		return false, err
	}
	return partial, edit.Commit([]layout.KV{old}, append(w.Take(), rewind...)...)
}

// patchLimit is the largest batch that fits into one transaction with the other rows of its index value.
func patchLimit(kv layout.KV) int {
	const rowBytes, slack = 48, 4 << 10
	x, _ := layout.DecodeValue(kv.Key, kv.Value) // the caller has read it
	return layout.TxnBytes - slack - x.Batches*rowBytes
}

// Corrupt implements persistence.Log.Corrupt.
func Corrupt(l *index.Log, offset record.Offset) error {
	if err := errors.Join(l.Queue.FlushLazy(), l.Queue.Checkpoint(nil)); err != nil {
		return err
	}
	l.Editor.Lock()
	defer l.Editor.Unlock()
	edit := l.BeginEdit()
	// Twice would flip the bit back.
	if _, intact, err := scrubOnce(l, offset, offset+1, 1); err != nil {
		return err
	} else if intact == 0 || offset < l.Start() {
		return fmt.Errorf("log %s has no record at offset %d", l.Name, offset)
	}
	e, kv, err := l.EntryAt(offset)
	if e.At.Segment != 0 {
		err = l.SegsOf(e.At.Segment).Corrupt(e.At)
	} else if kv.Key != nil {
		kv.Value[len(kv.Value)-1] ^= 1
		err = edit.Commit(nil, kv)
	}
	if err != nil {
		return fmt.Errorf("corrupt offset %d of log %s: %w", offset, l.Name, err)
	}
	if _, _, err := scrubOnce(l, offset, offset+1, 1); err == nil {
		return fmt.Errorf("the batch at offset %d of log %s was moved meanwhile, and is intact; try again", offset, l.Name)
	}
	return nil
}

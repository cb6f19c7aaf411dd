package persistence

import (
	"bytes"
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
	if err := l.queue.flushLazy(); err != nil {
		return false, err
	}
	var sw swap
	var now Entry
	err = l.scanStored(l.gen.Load(), e.Last, func(k, v []byte) (err error) {
		sw = swap{key: bytes.Clone(k), old: bytes.Clone(v)}
		if now, _, err = decodeEntry(k, v); err != nil {
			return err
		}
		return errStop
	})
	if err != nil && !errors.Is(err, errStop) {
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
	if sw.value = now.append(nil, batch); sw.size()+entryBytes > txnBytes {
		if now.at.CRC, err = segs.Overwrite(now.at, batch); err != nil {
			return false, err
		}
		sw.value, partial = now.append(nil, nil), true
	}
	defer l.release.inlined.Add(1) // readers that hold the old place look it up again
	return partial, l.queue.Do(&Write{swaps: []swap{sw}})
}

package partitionlog

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// Found is a record by its time.
type Found struct {
	Offset record.Offset
	Time   int64 // ms since the epoch
	Epoch  int32 // of the leader that appended it
	// Unreadable is set where the batch could not be looked into. Offset is then
	// its first one: who begins there misses nothing.
	Unreadable error
}

// lookups bounds the batches that the time lookups of a process hold at once.
var lookups = make(chan struct{}, 4)

// OffsetAt finds the first record below end whose time is at or behind ts; ok
// is false when there is none. It reads from the disk.
func (x *Index) OffsetAt(l Reader, ts int64, end record.Offset) (f Found, ok bool, err error) {
	for _, at := range x.snapshot() {
		to := min(at.next, end)
		for from := at.base; at.maxTime >= ts && from < to; {
			var next persistence.Entry
			candidate := false
			err = l.Entries(max(from, l.Start()), func(e persistence.Entry) bool {
				next, candidate = e, e.Base < to && e.MaxTime >= ts
				return !candidate && e.Base < to
			})
			if err != nil {
				return f, false, err
			}
			if !candidate {
				break
			}
			if f, ok, err = firstAt(l, next, ts, l.Start(), end); ok || err != nil {
				return f, ok, err
			}
			from = next.Last + 1
		}
	}
	return f, false, nil
}

// MaxTime finds the record below end with the greatest time, of several the
// first; ok is false when no record has a time.
func (x *Index) MaxTime(l Reader, end record.Offset) (f Found, ok bool, err error) {
	lines := x.snapshot()
	slices.SortStableFunc(lines, func(a, b line) int { return cmp.Compare(b.maxTime, a.maxTime) })
	best, found := persistence.Entry{MaxTime: -1}, false
	first, err := firstEntry(l)
	if err != nil {
		return f, false, err
	}
	for _, at := range lines {
		if at.maxTime < 0 || found && at.maxTime < best.MaxTime {
			break
		}
		err := l.Entries(max(at.base, l.Start()), func(e persistence.Entry) bool {
			if e.Last >= min(at.next, end) {
				return false
			}
			if e.Bytes == record.HeaderSize { // an emptied batch keeps its time
				return true
			}
			if e.Last == first.Last {
				e.MaxTime = first.MaxTime
			}
			if e.MaxTime > best.MaxTime || found && e.MaxTime == best.MaxTime && e.Base < best.Base {
				best, found = e, true
			}
			return true
		})
		if err != nil {
			return f, false, err
		}
	}
	if !found {
		return f, false, nil
	}
	return firstAt(l, best, best.MaxTime, l.Start(), end)
}

// firstEntry is the entry at the log start. Its MaxTime leaves out the records before the start.
func firstEntry(l Reader) (first persistence.Entry, err error) {
	start := l.Start()
	first.Last = -1
	err = l.Entries(start, func(e persistence.Entry) bool {
		first = e
		return false
	})
	if err != nil || first.Last < start || first.Base >= start {
		return first, err
	}
	err = withBatch(l, first, func(b record.Batch) {
		newest := int64(-1)
		_, unreadable := b.Scan(func(r record.Scanned) {
			if b.BaseOffset()+record.Offset(r.OffsetDelta) >= start {
				newest = max(newest, r.Timestamp)
			}
		})
		if unreadable == nil && !b.LogAppendTime() {
			first.MaxTime = newest
		}
	})
	return first, err
}

// firstAt looks inside the batch of e for the first record in [start, end) at
// or behind ts.
func firstAt(l Reader, e persistence.Entry, ts int64, start, end record.Offset) (f Found, ok bool, err error) {
	err = withBatch(l, e, func(b record.Batch) { f, ok = FirstInBatch(b, ts, start) })
	return f, ok && f.Offset < end, err
}

// withBatch lends the batch of e to use, unless it was deleted meanwhile.
func withBatch(l Reader, e persistence.Entry, use func(record.Batch)) error {
	lookups <- struct{}{}
	defer func() { <-lookups }()
	buf, err := l.Read(e, nil)
	if errors.Is(err, persistence.ErrTrimmed) {
		return nil
	}
	if err != nil {
		return err
	}
	defer record.PutBuffer(buf)
	if err := record.Batch(buf).Check(); err != nil {
		return fmt.Errorf("look up a time in the batch at %d: %w", e.Base, err)
	}
	use(buf)
	return nil
}

// FirstInBatch finds the first record of b from start on whose time is at least ts.
func FirstInBatch(b record.Batch, ts int64, start record.Offset) (f Found, ok bool) {
	f.Epoch = b.LeaderEpoch()
	_, err := b.Scan(func(r record.Scanned) {
		if b.LogAppendTime() {
			r.Timestamp = b.MaxTimestamp()
		}
		if at := b.BaseOffset() + record.Offset(r.OffsetDelta); !ok && r.Timestamp >= ts && at >= start {
			f.Offset, f.Time, ok = at, r.Timestamp, true
		}
	})
	if err != nil {
		f.Unreadable = fmt.Errorf("batch at offset %d: %w", b.BaseOffset(), err)
		f.Offset, f.Time, ok = max(b.BaseOffset(), start), b.MaxTimestamp(), true
	}
	return f, ok
}

package index

import (
	"sync/atomic"

	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/record"
)

// bounds are where a log begins and ends. Anyone may read them. They move when a write is
// acknowledged or the log is deleted. Outside this package, only a start, a repair or the return of its disk calls the setters.
type bounds struct {
	start, next atomic.Int64
	// lastIndex and lastTerm are of the last acknowledged raft entry.
	lastIndex, lastTerm atomic.Uint64
}

// Start is the first offset kept.
func (b *bounds) Start() record.Offset { return record.Offset(b.start.Load()) }

// Next is one past the last acknowledged record.
func (b *bounds) Next() record.Offset { return record.Offset(b.next.Load()) }

// LastEntry is the last acknowledged raft entry; none is 0.
func (b *bounds) LastEntry() layout.EntryID {
	return layout.EntryID{Index: b.lastIndex.Load(), Term: b.lastTerm.Load()}
}

func (b *bounds) SetStart(start record.Offset) { b.start.Store(int64(start)) }

func (b *bounds) SetEnd(next record.Offset) { b.next.Store(int64(next)) }

func (b *bounds) SetLast(id layout.EntryID) {
	b.lastIndex.Store(id.Index)
	b.lastTerm.Store(id.Term)
}

// Ends notes that e, the newest entry, was acknowledged.
func (b *bounds) Ends(e layout.Entry) {
	if e.Index > 0 {
		b.SetLast(layout.EntryID{Index: e.Index, Term: e.Term})
	}
	b.SetEnd(e.Last + 1)
}

// Trim moves the start to to, never back and never past the end. It reports whether it has moved.
func (b *bounds) Trim(to record.Offset) bool {
	to = min(to, b.Next())
	for {
		now := b.start.Load()
		if int64(to) <= now {
			return false
		}
		if b.start.CompareAndSwap(now, int64(to)) {
			return true
		}
	}
}

// removedStart is the start of a log whose deletion is committed.
const removedStart = record.Offset(1)<<62 - 1

// Remove notes that the log's deletion is committed.
func (b *bounds) Remove() { b.SetStart(removedStart) }

func (b *bounds) Removed() bool { return b.Start() == removedStart }

// DurableStart is the offset below which neither a reader nor the next start looks.
func (l *Log) DurableStart() (record.Offset, error) {
	start, err := l.KV.Offset(keys.Log(l.GID, keys.Start))
	return min(start, l.Start()), err
}

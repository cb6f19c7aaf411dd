package index

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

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

// Memory has the batches that are acknowledged and not yet in Badger. They ascend, and so do
// the numbers of the bundles that will commit them. An element never changes: readers keep slices.
type Memory struct {
	mu      sync.Mutex // no other lock is taken under it
	entries []layout.Entry
	bundles []uint64 // of each entry
}

// Acknowledge shows e to readers before Badger has it from the bundle with this number.
func (l *Log) Acknowledge(e layout.Entry, bundle uint64) {
	m := &l.Memory
	m.mu.Lock()
	defer m.mu.Unlock()
	if e.Cut { // the bundles bring the losers to Badger, and the truncation takes them away again
		n, _ := slices.BinarySearchFunc(m.entries, e.Base, func(e layout.Entry, o record.Offset) int { return cmp.Compare(e.Base, o) })
		m.entries, m.bundles = slices.Clip(m.entries[:n]), slices.Clip(m.bundles[:n])
	}
	if e.Records() {
		m.entries, m.bundles = append(m.entries, e), append(m.bundles, bundle)
	}
	l.Ends(e)
	if e.Cut {
		l.Truncations.number.Add(2) // whoever reads meanwhile looks again
	}
}

// Forget drops the entries of the bundles up to this one: Badger has them.
func (m *Memory) Forget(bundle uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if n, _ := slices.BinarySearch(m.bundles, bundle+1); n > 0 {
		m.entries = append([]layout.Entry(nil), m.entries[n:]...)
		m.bundles = append([]uint64(nil), m.bundles[n:]...)
	}
}

// From returns the first n entries that end at from or behind it.
func (m *Memory) From(from record.Offset, n int) []layout.Entry {
	m.mu.Lock()
	defer m.mu.Unlock()
	i, _ := slices.BinarySearchFunc(m.entries, from, func(e layout.Entry, o record.Offset) int { return cmp.Compare(e.Last, o) })
	rest := m.entries[i:]
	return slices.Clip(rest[:min(n, len(rest))])
}

// Mark of the log; that of one never trimmed is zero.
func (l *Log) Mark() (m layout.Mark, err error) {
	v, ok, err := l.KV.Get(keys.Log(l.GID, keys.Mark))
	if err != nil || !ok {
		return m, err
	}
	if m, err = layout.DecodeMark(v); err != nil {
		return m, l.Damaged(0, l.Start(), err.Error())
	}
	return m, nil
}

// Recordless calls fn for every entry without records, in order.
func (l *Log) Recordless(fn func(layout.Entry) error) error {
	if err := l.Queue.FlushState(keys.Log(l.GID, keys.Mark)); err != nil {
		return err
	}
	return l.KV.Scan(keys.Log(l.GID, keys.Recordless), keys.Log(l.GID, keys.Recordless), func(k, v []byte) error {
		e, _, err := layout.DecodeEntry(k, v)
		if err != nil {
			return l.Damaged(e.Base, e.Base, err.Error())
		}
		return fn(e)
	})
}

// Several says whether l is the log of a group of several members, as far as it
// knows. Who has not stored its members has not acknowledged anything either.
func (l *Log) Several() (bool, error) {
	if !l.IsRaft() {
		return false, nil
	}
	v, ok, err := l.KV.Get(keys.Log(l.GID, keys.ConfState))
	if err != nil || !ok {
		return false, err
	}
	var c raftpb.ConfState
	if err := proto.Unmarshal(v, &c); err != nil {
		return false, fmt.Errorf("log %s: decode the raft membership: %w", l.Name, err)
	}
	return len(c.GetVoters()) > 1 || len(c.GetLearners())+len(c.GetVotersOutgoing()) > 0, nil
}

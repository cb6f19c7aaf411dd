package index

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/sluicehq/sluice/persistence/internal/badgerdb"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/writes"
	"github.com/sluicehq/sluice/persistence/record"
)

// A Raft log is truncated when its last entries conflict with a leader's. They are deleted in the
// transaction that adds the leader's first entry, so that a start finds either the old suffix or
// the new one. Readers below the truncation point do not notice; those of the deleted entries may
// get ErrTruncated.

// Truncations lets readers detect a truncation during their read, like a seqlock.
type Truncations struct {
	// number counts them, twice each: it is odd while Badger is being truncated.
	number atomic.Uint64
	resets atomic.Uint64 // how often the log was reset
	mu     sync.Mutex    // held while it is odd
}

// HoldReaders has reads that fail wait for ReleaseReaders, and then look again.
func (c *Truncations) HoldReaders() {
	c.mu.Lock()
	c.number.Add(1)
}

// Count changes with each truncation, and is 0 before the first.
func (c *Truncations) Count() uint64 { return c.number.Load() }

// Resets counts the calls of StartAt.
func (c *Truncations) Resets() uint64 { return c.resets.Load() }

// since waits for a truncation that is under way, and says whether there was one
// since the number was before.
func (c *Truncations) since(before uint64) bool {
	if c.number.Load()%2 == 1 {
		c.mu.Lock()
		c.mu.Unlock() //nolint:staticcheck // it is over now
	}
	return c.number.Load() != before
}

// ErrTruncated answers a read of a batch that a new leader has replaced meanwhile.
var ErrTruncated = errors.New("batch was truncated by a new leader")

// Truncation deletes the entry that has Index, or began at Base, and all that follow
// it. After a reset these are of the entry before.
type Truncation struct {
	Log   *Log
	Index uint64
	Base  record.Offset
	Reset bool
}

// Prepare returns the changes that take the losers away. They belong into the transaction that
// adds their successor, after which Committed is called. The end of a suffix of more than limit
// values goes first, in transactions that shorten makes. Only the committer may call it.
func (c *Truncation) Prepare(limit int, shorten func(writes.Changes) error) (change writes.Changes, err error) {
	l := c.Log
	l.Editor.truncations.Add(1)
	gapsFrom := c.Base
	if c.Reset {
		if err := c.reach(); err != nil {
			return change, err
		}
	}
	losers, err := c.losers()
	if err == nil {
		change.Sets, err = c.survivors()
	}
	for err == nil && len(losers) > limit {
		n := wholeSuffix(losers, len(losers)-limit)
		if n == 0 {
			break
		}
		err = shorten(writes.Changes{Deletes: keysOf(losers[n:])})
		losers = losers[:n]
	}
	if err != nil {
		return change, err
	}
	change.Deletes = keysOf(losers)
	err = l.KV.Scan(keys.Log(l.GID, keys.OffsetGaps), keys.Log(l.GID, keys.OffsetGaps), func(k, v []byte) error {
		if keys.OffsetOf(k) >= gapsFrom || c.Reset && len(v) >= 8 && keys.OffsetOf(v[:8]) > gapsFrom {
			change.Deletes = append(change.Deletes, slices.Clone(k))
		}
		return nil
	})
	return change, err
}

// Committed makes the edits stale that began during the truncation.
func (c *Truncation) Committed() { c.Log.Editor.truncations.Add(1) }

// reach lets the truncation of a log that is reset begin with the first entry that
// must not be found any more: behind the index, or where the log will go on.
// What lies before it goes as trimmed entries do.
func (c *Truncation) reach() error {
	m, err := c.Log.Mark()
	if err != nil {
		return err
	}
	index := c.Index + 1
	if e, kv, err := c.Log.EntryAt(c.Base); err != nil {
		return c.Log.Lasting(err)
	} else if kv.Key != nil {
		index = min(index, e.Index)
	}
	c.Index = max(index, m.Index+1)
	_, c.Base, err = c.Log.BeforeIndex(c.Index)
	return err
}

// ReleaseReaders says that readers find the log whole again.
func (l *Log) ReleaseReaders() {
	l.lost.Store(nil)
	l.Truncations.number.Add(1)
	l.Truncations.mu.Unlock()
}

// StartAt is where a log that was reset starts for its readers.
func (l *Log) StartAt(start record.Offset) {
	l.SetStart(max(l.Start(), start))
	l.Truncations.resets.Add(1)
}

// loser is an index value that goes, with its first and last Raft index.
type loser struct {
	first, index uint64
	key          []byte
}

func keysOf(losers []loser) (all [][]byte) {
	for _, x := range losers {
		all = append(all, x.key)
	}
	return all
}

// wholeSuffix lowers n until deleting losers[n:] leaves no gap: entries without records may lie within a run.
func wholeSuffix(losers []loser, n int) int {
	first := losers[n].first
	for _, x := range losers[n:] {
		first = min(first, x.first)
	}
	for n > 0 && losers[n-1].index > first {
		n--
	}
	return n
}

// survivors are the changes that keep the beginning of a run which the truncation splits.
func (c *Truncation) survivors() (sets []layout.KV, err error) {
	l, from := c.Log, c.Base
	err = l.KV.Scan(keys.Log(l.GID, keys.Batches), keys.Entry(l.GID, c.Base), func(k, v []byte) error {
		x, err := layout.DecodeValue(k, v)
		if err == nil && x.Base < c.Base && x.Last >= l.Rewritten() {
			from = x.Base
			sets, err = l.RowsBefore(x.KV, c.Base)
		}
		return cmp.Or(err, badgerdb.ErrStop)
	})
	if err = badgerdb.IgnoreStop(err); err != nil {
		return nil, l.Lasting(err)
	}
	rewind, err := l.RewindCursor(from)
	return append(sets, rewind...), err
}

// losers are the entries that go, by index.
func (c *Truncation) losers() (all []loser, err error) {
	l := c.Log
	take := func(k, v []byte) error {
		x, err := layout.DecodeValue(k, v)
		if err != nil {
			return l.Damaged(keys.OffsetOf(k), keys.OffsetOf(k)+1, err.Error())
		}
		all = append(all, loser{x.FirstIndex, x.LastIndex, slices.Clone(k)})
		return nil
	}
	if err := l.KV.Scan(keys.Log(l.GID, keys.Batches), keys.Entry(l.GID, c.Base), take); err != nil {
		return nil, err
	}
	if err := l.KV.Scan(keys.Log(l.GID, keys.Recordless), keys.AppendRecordless(nil, l.GID, c.Index), take); err != nil {
		return nil, err
	}
	slices.SortFunc(all, func(a, b loser) int { return cmp.Compare(a.index, b.index) })
	return all, nil
}

// BeforeIndex is the last entry that has a lower index than the given one; of a log
// without any it is the mark.
func (l *Log) BeforeIndex(index uint64) (id layout.EntryID, next record.Offset, err error) {
	m, err := l.Mark()
	if err != nil {
		return id, 0, err
	}
	if index <= m.Index {
		return id, 0, fmt.Errorf("raft entry %d is before the log start: entries up to %d were trimmed", index, m.Index)
	}
	id, next = m.EntryID, m.Next
	if e, ok, err := l.lastBatch(l.Next(), index); err != nil {
		return id, 0, err
	} else if ok && e.Index > id.Index {
		id, next = layout.EntryID{Index: e.Index, Term: e.Term}, e.Last+1
	}
	k, v, err := l.KV.LastKeyTo(keys.Log(l.GID, keys.Recordless), keys.AppendRecordless(nil, l.GID, index-1))
	if err != nil || k == nil {
		return id, next, err
	}
	e, _, err := layout.DecodeEntry(k, v)
	if err != nil {
		return id, 0, l.Damaged(next, next, err.Error())
	}
	if e.Index > id.Index {
		id, next = layout.EntryID{Index: e.Index, Term: e.Term}, e.Base
	}
	return id, next, nil
}

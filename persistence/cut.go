package persistence

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// A raft log is cut when a leader has other entries than those at its end: from
// some index on they have lost. They go in the transaction that adds the first
// entry of their successors, so that a start finds either the ones or the
// others. Readers of what lies below the cut do not notice; those of what has
// lost may be told so.

// cuts is what a log knows of that.
type cuts struct {
	// number counts them, twice each: it is odd while Badger is being cut.
	number atomic.Uint64
	anews  atomic.Uint64 // how often the log has begun anew
	mu     sync.Mutex    // held while it is odd
}

// ErrCut answers a read of a batch that lost meanwhile: others have taken its
// place.
var ErrCut = errors.New("batch was truncated by a new leader")

// cutKeysNormal is how many entries go with the transaction that adds their successor.
// Of a longer suffix the end goes first: a log that is shorter meanwhile is one
// that raft knows how to go on from, since a leader has refused what it lacks.
const cutKeysNormal = 2000

// checkCut says why the append a, number n of its write, may not cut its log.
func (q *writeQueue) checkCut(a *Append, n int) error {
	l := a.Log
	switch {
	case a.Index == 0 || n > 0:
		return fmt.Errorf("append to %s: only a raft entry that is first in its write may truncate the log", l.name)
	case a.Base < l.Rewritten():
		return fmt.Errorf("append to %s: cannot truncate at offset %d: the log is compacted up to %d", l.name, a.Base, l.Rewritten())
	case a.Cut && a.Base > l.handed || a.Cut && a.Base < min(l.Start(), l.handed):
		return fmt.Errorf("append to %s: cannot truncate at offset %d: the log spans %d to %d", l.name, a.Base, l.Start(), l.handed)
	case a.Anew && (a.Cut || a.Count > 0 || len(a.Payload) > 0):
		return fmt.Errorf("append to %s: a log reset cannot carry an entry", l.name)
	}
	return nil
}

func (w *Write) cuts() bool { return len(w.Appends) > 0 && (w.Appends[0].Cut || w.Appends[0].Anew) }

func (w *Write) anew() bool { return len(w.Appends) > 0 && w.Appends[0].Anew }

// cut is the entry that cuts its log, if it is the first of a transaction's.
func (it *item) cut() (e *cutting) {
	switch {
	case it.w != nil && it.w.err == nil && it.w.cuts():
		a := &it.w.Appends[0]
		return &cutting{log: a.Log, index: a.Index, base: a.Base, anew: a.Anew}
	case it.b != nil && len(it.b.entries) > 0 && it.b.entries[0].cut:
		first := it.b.entries[0]
		return &cutting{log: it.b.log, index: first.Index, base: first.Base}
	}
	return nil
}

// cutting is a cut on its way: what has index, or began at base, goes, and so
// does all behind it. Of a log that begins anew these are of the entry before.
type cutting struct {
	log   *Log
	index uint64
	base  record.Offset
	anew  bool
}

// cut prepares the transaction that it begins with, if it cuts a log: the losers
// go with it.
func (t *txn) cut(it *item) error {
	c := it.cut()
	if c == nil {
		return nil
	}
	l := c.log
	if it.w != nil {
		it.w.cutting = true
		l.cuts.mu.Lock()
		l.cuts.number.Add(1)
	}
	l.editor.truncations.Add(1)
	voids := c.base
	if c.anew {
		if err := c.reach(); err != nil {
			return err
		}
	}
	losers, err := c.losers()
	if err == nil {
		t.survivors, err = c.survivors()
	}
	for err == nil && len(losers) > t.c.cutKeys {
		n := wholeSuffix(losers, len(losers)-t.c.cutKeys)
		if n == 0 {
			break
		}
		err = t.shorten(losers[n:])
		losers = losers[:n]
	}
	for _, x := range losers {
		t.losers = append(t.losers, x.key)
	}
	if err != nil {
		return err
	}
	return t.c.kv.scan(logKey(l.gid, 'v'), logKey(l.gid, 'v'), func(k, v []byte) error {
		if offsetOf(k) >= voids || c.anew && len(v) >= 8 && offsetOf(v[:8]) > voids {
			t.losers = append(t.losers, slices.Clone(k))
		}
		return nil
	})
}

// reach lets the cut of a log that begins anew begin with the first entry that
// must not be found any more: behind the index, or where the log will go on.
// What lies before it goes as trimmed entries do.
func (c *cutting) reach() error {
	m, err := c.log.Mark()
	if err != nil {
		return err
	}
	index := c.index + 1
	if e, kv, err := c.log.entryAt(c.base); err != nil {
		return c.log.lasting(err)
	} else if kv.Key != nil {
		index = min(index, e.Index)
	}
	c.index = max(index, m.Index+1)
	_, c.base, err = c.log.before(c.index)
	return err
}

// anew has l begin behind m.
func (t *txn) anew(l *Log, m Mark) {
	kv := m.Set(l)
	t.set(kv.Key, kv.Value)
}

// startAt is where a log that begins anew starts for its readers.
func (l *Log) startAt(start record.Offset) {
	l.start.Store(max(l.start.Load(), int64(start)))
	l.anews.Add(1)
	l.tender.reclaim(l)
}

// cutOver says that readers find the log whole again.
func (w *Write) cutOver() {
	if !w.cutting {
		return
	}
	w.cutting = false
	l := w.Appends[0].Log
	l.lost.Store(nil)
	l.cuts.number.Add(1)
	l.cuts.mu.Unlock()
}

// cutSince waits for a cut that is under way, and says whether there was one
// since the number was before.
func (l *Log) cutSince(before uint64) bool {
	if l.cuts.number.Load()%2 == 1 {
		l.cuts.mu.Lock()
		l.cuts.mu.Unlock() //nolint:staticcheck // it is over now
	}
	return l.cuts.number.Load() != before
}

// loser is an index value that goes, with its first and last Raft index.
type loser struct {
	first, index uint64
	key          []byte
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

// survivors are the changes that keep the beginning of a run which the cut splits.
func (c *cutting) survivors() (sets []KV, err error) {
	l, from := c.log, c.base
	err = l.kv.scan(logKey(l.gid, 'o'), entryKey(l.gid, c.base), func(k, v []byte) error {
		x, err := decodeValue(k, v)
		if err == nil && x.Base < c.base && x.Last >= l.Rewritten() {
			from = x.Base
			sets, err = l.rowsBefore(x.KV, c.base)
		}
		return cmp.Or(err, errStop)
	})
	if err = ignoreStop(err); err != nil {
		return nil, l.lasting(err)
	}
	rewind, err := l.rewindCursor(from)
	return append(sets, rewind...), err
}

// losers are the entries that go, by index.
func (c *cutting) losers() (all []loser, err error) {
	l := c.log
	take := func(k, v []byte) error {
		x, err := decodeValue(k, v)
		if err != nil {
			return l.damaged(offsetOf(k), offsetOf(k)+1, err.Error())
		}
		all = append(all, loser{x.FirstIndex, x.LastIndex, slices.Clone(k)})
		return nil
	}
	if err := l.kv.scan(logKey(l.gid, 'o'), entryKey(l.gid, c.base), take); err != nil {
		return nil, err
	}
	if err := l.kv.scan(logKey(l.gid, 'n'), appendRecordlessKey(nil, l.gid, c.index), take); err != nil {
		return nil, err
	}
	slices.SortFunc(all, func(a, b loser) int { return cmp.Compare(a.index, b.index) })
	return all, nil
}

// shorten takes the end of a log away in a transaction of its own.
func (t *txn) shorten(end []loser) error {
	if err := segment.Before(t.c.opt.Faults, OpCommit, t.c.dir.path); err != nil {
		return err
	}
	t.db = t.c.kv.versions.write()
	defer t.db.Discard()
	for _, x := range end {
		t.delete(x.key)
	}
	return t.commit()
}

// cutUnsynced forgets what Badger was to get from base on; l.lazyMu is held. The
// bundles bring it there, and the cut takes it away again.
func (l *Log) cutUnsynced(base record.Offset) {
	n, _ := slices.BinarySearchFunc(l.unsynced, base, func(e Entry, o record.Offset) int { return cmp.Compare(e.Base, o) })
	l.unsynced, l.unsyncedOf = slices.Clip(l.unsynced[:n]), slices.Clip(l.unsyncedOf[:n])
}

// before is the last entry that has a lower index than the given one; of a log
// without any it is the mark.
func (l *Log) before(index uint64) (id EntryID, next record.Offset, err error) {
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
		id, next = EntryID{e.Index, e.Term}, e.Last+1
	}
	k, v, err := l.kv.lastKeyTo(logKey(l.gid, 'n'), appendRecordlessKey(nil, l.gid, index-1))
	if err != nil || k == nil {
		return id, next, err
	}
	e, _, err := decodeEntry(k, v)
	if err != nil {
		return id, 0, l.damaged(next, next, err.Error())
	}
	if e.Index > id.Index {
		id, next = EntryID{e.Index, e.Term}, e.Base
	}
	return id, next, nil
}

// lostTo says whether e, an entry of a raft log that cannot be read, has lost to
// others, which lie where it did or will.
func (l *Log) lostTo(e Entry) bool {
	if e.Index == 0 || l.cuts.number.Load() == 0 {
		return false
	}
	if e.Base >= l.Next() {
		return true
	}
	now, ok, err := l.Find(e.Base)
	return err == nil && ok && (now.Base != e.Base || now.Last != e.Last || now.Index != e.Index || now.Term != e.Term)
}

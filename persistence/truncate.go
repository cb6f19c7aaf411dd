package persistence

import (
	"fmt"

	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/writes"
)

// truncateKeysNormal is how many entries go with the transaction that adds their successor.
// Of a longer suffix the end goes first: a log that is shorter meanwhile is one
// that raft knows how to go on from, since a leader has refused what it lacks.
const truncateKeysNormal = 2000

// checkTruncation says why the append a, number n of its write, may not truncate its log.
func (q *writeQueue) checkTruncation(a *Append, n int) error {
	l := a.Log
	switch {
	case a.Index == 0 || n > 0:
		return fmt.Errorf("append to %s: only a raft entry that is first in its write may truncate the log", l.index.Name)
	case a.Base < l.Rewritten():
		return fmt.Errorf("append to %s: cannot truncate at offset %d: the log is compacted up to %d", l.index.Name, a.Base, l.Rewritten())
	case a.Cut && a.Base > l.appends.handed || a.Cut && a.Base < min(l.Start(), l.appends.handed):
		return fmt.Errorf("append to %s: cannot truncate at offset %d: the log spans %d to %d", l.index.Name, a.Base, l.Start(), l.appends.handed)
	case a.Anew && (a.Cut || a.Count > 0 || len(a.Payload) > 0):
		return fmt.Errorf("append to %s: a log reset cannot carry an entry", l.index.Name)
	}
	return nil
}

func (w *Write) truncates() bool {
	return len(w.Appends) > 0 && (w.Appends[0].Cut || w.Appends[0].Anew)
}

func (w *Write) resets() bool { return len(w.Appends) > 0 && w.Appends[0].Anew }

// truncation returns the truncation that the item's first entry makes, or nil. Only a transaction's
// first item can have one.
func (it *item) truncation() (e *index.Truncation) {
	switch {
	case it.w != nil && it.w.err == nil && it.w.truncates():
		a := &it.w.Appends[0]
		return &index.Truncation{Log: a.Log.index, Index: a.Index, Base: a.Base, Reset: a.Anew}
	case it.b != nil && len(it.b.entries) > 0 && it.b.entries[0].Cut:
		first := it.b.entries[0]
		return &index.Truncation{Log: it.b.log.index, Index: first.Index, Base: first.Base}
	}
	return nil
}

// prepareTruncation prepares the transaction that begins with it. If that truncates a log, it
// returns the changes that delete the replaced entries.
func (t *txn) prepareTruncation(it *item) (writes.Changes, error) {
	c := it.truncation()
	if c == nil {
		return writes.Changes{}, nil
	}
	if it.w != nil {
		it.w.cutting = true
		c.Log.Truncations.HoldReaders()
	}
	return c.Prepare(t.c.cutKeys, func(end writes.Changes) error { return t.commit(end, nil) })
}

// endTruncation says that readers find the log whole again.
func (w *Write) endTruncation() {
	if w.cutting {
		w.cutting = false
		w.Appends[0].Log.index.ReleaseReaders()
	}
}

package persistence

import (
	"fmt"

	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/writes"
)

// cutKeysNormal is how many entries go with the transaction that adds their successor.
// Of a longer suffix the end goes first: a log that is shorter meanwhile is one
// that raft knows how to go on from, since a leader has refused what it lacks.
const cutKeysNormal = 2000

// checkCut says why the append a, number n of its write, may not cut its log.
func (q *writeQueue) checkCut(a *Append, n int) error {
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

func (w *Write) cuts() bool { return len(w.Appends) > 0 && (w.Appends[0].Cut || w.Appends[0].Anew) }

func (w *Write) resets() bool { return len(w.Appends) > 0 && w.Appends[0].Anew }

// cut is the entry that cuts its log, if it is the first of a transaction's.
func (it *item) cut() (e *index.Truncation) {
	switch {
	case it.w != nil && it.w.err == nil && it.w.cuts():
		a := &it.w.Appends[0]
		return &index.Truncation{Log: a.Log.index, Index: a.Index, Base: a.Base, Reset: a.Anew}
	case it.b != nil && len(it.b.entries) > 0 && it.b.entries[0].Cut:
		first := it.b.entries[0]
		return &index.Truncation{Log: it.b.log.index, Index: first.Index, Base: first.Base}
	}
	return nil
}

// cut prepares the transaction that begins with it. If that cuts a log, the changes that take
// the losers away are returned.
func (t *txn) cut(it *item) (writes.Changes, error) {
	c := it.cut()
	if c == nil {
		return writes.Changes{}, nil
	}
	if it.w != nil {
		it.w.cutting = true
		c.Log.Cuts.HoldReaders()
	}
	return c.Prepare(t.c.cutKeys, func(end writes.Changes) error { return t.commit(end, nil) })
}

// cutOver says that readers find the log whole again.
func (w *Write) cutOver() {
	if w.cutting {
		w.cutting = false
		w.Appends[0].Log.index.ReleaseReaders()
	}
}

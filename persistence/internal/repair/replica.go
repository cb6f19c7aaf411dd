package repair

import (
	"fmt"
	"math"

	"github.com/sluicehq/sluice/persistence/internal/badgerdb"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/writes"
	"github.com/sluicehq/sluice/persistence/record"
)

// repairReplicated lets the log of a group of several end before its first gap: what
// is behind it comes from the others again. It is marked.
func (r *Repair) repairReplicated(l *index.Log) error {
	last, end, err := whole(l)
	if err != nil {
		return err
	}
	was := l.Next()
	next := end.Last + 1
	if err := r.splitRun(l, next); err != nil {
		return err
	}
	if g := l.Generation(); g != nil && g.To > next {
		if err := r.Purger.DeleteKeys(keys.GenerationPrefix(l.GID, g.Number), g.EntryKey(l.GID, next), func([]byte) bool { return true }); err != nil {
			return err
		}
		g.To = next
		if err := r.Queue.Apply(writes.Set(keys.Generation(l.GID), g.Encode())); err != nil {
			return err
		}
	}
	for _, from := range [][]byte{keys.Entry(l.GID, next), keys.AppendRecordless(nil, l.GID, last.Index+1), keys.OffsetGap(l.GID, next)} {
		if err := r.Purger.DeleteKeys(from[:6:6], from, func([]byte) bool { return true }); err != nil {
			return err
		}
	}
	why := fmt.Sprintf("repaired: truncated to raft entry %d, offset %d; it ended at offset %d", last.Index, next, was)
	r.losses = append(r.losses, health.Doubt{Log: l.Name, First: next, Next: was, What: "truncated on this node; will be fetched from the other replicas"})
	l.SetLast(last)
	l.SetEnd(next)
	return r.Queue.Apply(writes.Changes{Sets: []layout.KV{{Key: keys.Unclean(l.GID), Value: []byte(why)}, {Key: keys.Accepted(l.GID), Value: []byte{1}}}})
}

// whole lists the entries of l that stand behind each other without a gap, from
// the first on, and says where they end. A term begins with an entry without
// records: where that is missing others may be too, which had the same indexes.
func whole(l *index.Log) (last layout.EntryID, end layout.Entry, err error) {
	mark, err := l.Mark()
	if err != nil {
		return last, end, err
	}
	var others []layout.Entry
	if err := l.Recordless(func(e layout.Entry) error { others = append(others, e); return nil }); err != nil {
		return last, end, err
	}
	last, end = mark.EntryID, layout.Entry{Last: mark.Next - 1}
	take := func(e layout.Entry) error {
		if e.Index <= mark.Index {
			return nil
		}
		next := layout.Follows(last.Index, e.Index, e.Type) || l.Generation().Holds(e.Last) && e.Base == end.Last+1
		begins := e.Term == last.Term || e.Term > last.Term && !e.Records()
		if !next || !begins && !l.Generation().Holds(e.Last) {
			return badgerdb.ErrStop
		}
		last = layout.EntryID{Index: e.Index, Term: e.Term}
		if e.Records() {
			end = e
		}
		return nil
	}
	takeOthers := func(to uint64) (err error) {
		for ; err == nil && len(others) > 0 && others[0].Index <= to; others = others[1:] {
			err = take(others[0])
		}
		return err
	}
	err = l.ScanEntries(l.Generation(), l.Start(), func(e layout.Entry, _ []byte) error {
		if err := takeOthers(e.Index); err != nil {
			return err
		}
		return take(e)
	})
	if err == nil {
		err = takeOthers(math.MaxUint64)
	}
	return last, end, badgerdb.IgnoreStop(err)
}

// splitRun gives the batches before offset keys of their own, if a run reaches over it.
func (r *Repair) splitRun(l *index.Log, offset record.Offset) error {
	_, kv, err := l.EntryAt(offset)
	if err != nil || kv.Key == nil {
		return err
	}
	sets, err := l.RowsBefore(kv, offset)
	if err != nil {
		return err
	}
	return r.Queue.Apply(writes.Changes{Sets: sets})
}

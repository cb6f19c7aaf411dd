package persistence

import (
	"encoding/binary"
	"fmt"
	"math"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/sluicehq/sluice/persistence/record"
)

// Raft counts on it that what a member has acknowledged is there for ever. Where
// a start finds that it may not be, the log of a group of several is marked: its
// member takes part in nothing until a leader has brought it up to date, and
// takes the mark away itself. The only member of a group has nobody to ask: its
// log goes on behind whatever may have been lost.

// Unclean is a log that may lack what it has acknowledged.
type Unclean struct{ Log, Why string }

// UncleanKey is the mark of such a log: text that says why.
func UncleanKey(log interface {
	StateKey(family byte, more ...byte) []byte
}) []byte {
	return log.StateKey(KeyConfState, 'u')
}

func (l *Log) uncleanKey() []byte { return UncleanKey(l) }

// Unclean says why the log may lack what it has acknowledged to other members of
// its group, or is empty.
func (l *Log) Unclean() (why string, err error) {
	v, ok, err := l.Get(l.uncleanKey())
	if err != nil || !ok {
		return "", err
	}
	if len(v) < 2 {
		return "marked as possibly incomplete in an earlier run", nil
	}
	return string(v), nil
}

// acceptedKey says that an operator has accepted what a repair gave up.
func (l *Log) acceptedKey() []byte { return l.StateKey(KeyConfState, 'a') }

// Accepted says whether an operator has accepted that what the log lacks may be
// lost to its group as well.
func (l *Log) Accepted() (bool, error) {
	_, ok, err := l.Get(l.acceptedKey())
	return ok, err
}

// Unused is an offset from which on the log has never given out any, also where
// it has lost its end.
func (l *Log) Unused() record.Offset {
	if gap, _, _ := l.Get(l.gapKey()); len(gap) == 8 { // after an error, the wider gap is safe
		return l.Next() + record.Offset(binary.BigEndian.Uint64(gap))
	}
	return max(l.Next(), record.Offset(l.queue.highBefore)) + doubtSkip
}

// Fresh says whether the log was made since the store was opened. That of a
// group that is older than its store has lost all it had.
func (l *Log) Fresh() bool { return l.fresh }

// Unclean implements Store.Unclean.
func (c *catalogue) Unclean() (all []Unclean, err error) {
	for _, l := range c.sortedLogs() {
		if !isRaft(l.gid, l.state) {
			continue
		}
		why, err := l.Unclean()
		if err != nil {
			return nil, err
		}
		if why != "" {
			all = append(all, Unclean{l.name, why})
		}
	}
	return all, nil
}

// DoubtAll implements Store.DoubtAll.
func (c *catalogue) DoubtAll(why string) error {
	if err := c.queue.flushLazy(); err != nil {
		return err
	}
	var w Write
	for _, l := range c.sortedLogs() {
		several, err := l.several()
		if err != nil {
			return err
		}
		if !several {
			continue
		}
		w.Sets = append(w.Sets, KV{l.uncleanKey(), []byte(why)})
		if len(w.Sets) == tendKeys {
			if err := c.queue.Do(&w); err != nil {
				return err
			}
			w.Sets = w.Sets[:0]
		}
	}
	if err := c.queue.Do(&w); err != nil {
		return err
	}
	return c.queue.flushLazy()
}

// several says whether l is the log of a group of several members, as far as it
// knows. Who has not stored its members has not acknowledged anything either.
func (l *Log) several() (bool, error) {
	if !isRaft(l.gid, l.state) {
		return false, nil
	}
	v, ok, err := l.kv.get(logKey(l.gid, KeyConfState))
	if err != nil || !ok {
		return false, err
	}
	var c raftpb.ConfState
	if err := proto.Unmarshal(v, &c); err != nil {
		return false, fmt.Errorf("log %s: decode the raft membership: %w", l.name, err)
	}
	return len(c.GetVoters()) > 1 || len(c.GetLearners())+len(c.GetVotersOutgoing()) > 0, nil
}

// whole lists the entries of l that stand behind each other without a gap, from
// the first on, and says where they end. A term begins with an entry without
// records: where that is missing others may be too, which had the same indexes.
func (l *Log) whole() (last EntryID, end Entry, err error) {
	mark, err := l.Mark()
	if err != nil {
		return last, end, err
	}
	var others []Entry
	if err := l.Recordless(func(e Entry) error { others = append(others, e); return nil }); err != nil {
		return last, end, err
	}
	last, end = mark.EntryID, Entry{Last: mark.Next - 1}
	take := func(e Entry) error {
		if e.Index <= mark.Index {
			return nil
		}
		next := follows(last.Index, e.Index, e.Type) || l.gen.Load().holds(e.Last) && e.Base == end.Last+1
		begins := e.Term == last.Term || e.Term > last.Term && !e.Records()
		if !next || !begins && !l.gen.Load().holds(e.Last) {
			return errStop
		}
		last = EntryID{e.Index, e.Term}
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
	err = l.scanEntries(l.gen.Load(), l.Start(), func(e Entry, _ []byte) error {
		if err := takeOthers(e.Index); err != nil {
			return err
		}
		return take(e)
	})
	if err == nil {
		err = takeOthers(math.MaxUint64)
	}
	return last, end, ignoreStop(err)
}

// mendSeveral lets the log of a group of several end before its first gap: what
// is behind it comes from the others again. It is marked.
func (r *repair) mendSeveral(l *Log) error {
	last, end, err := l.whole()
	if err != nil {
		return err
	}
	was := l.Next()
	next := end.Last + 1
	if err := r.splitRun(l, next); err != nil {
		return err
	}
	if g := l.gen.Load(); g != nil && g.to > next {
		if err := r.tender.deleteKeys(generationPrefix(l.gid, g.number), g.entryKey(l.gid, next), func([]byte) bool { return true }); err != nil {
			return err
		}
		g.to = next
		if err := r.queue.Do(&Write{Sets: []KV{{generationKey(l.gid), g.encode()}}}); err != nil {
			return err
		}
	}
	for _, from := range [][]byte{entryKey(l.gid, next), appendRecordlessKey(nil, l.gid, last.Index+1), voidKey(l.gid, next)} {
		if err := r.tender.deleteKeys(from[:6:6], from, func([]byte) bool { return true }); err != nil {
			return err
		}
	}
	why := fmt.Sprintf("repaired: truncated to raft entry %d, offset %d; it ended at offset %d", last.Index, next, was)
	r.doubts = append(r.doubts, Doubt{Log: l.name, First: next, Next: was, What: "truncated on this node; will be fetched from the other replicas"})
	l.lastIndex.Store(last.Index)
	l.lastTerm.Store(last.Term)
	l.setEnd(next)
	return r.queue.Do(&Write{Sets: []KV{{l.uncleanKey(), []byte(why)}, {l.acceptedKey(), []byte{1}}}})
}

// splitRun gives the batches before offset keys of their own, if a run reaches over it.
func (r *repair) splitRun(l *Log, offset record.Offset) error {
	_, kv, err := l.entryAt(offset)
	if err != nil || kv.Key == nil {
		return err
	}
	sets, err := l.rowsBefore(kv, offset)
	if err != nil {
		return err
	}
	return r.queue.Do(&Write{Sets: sets})
}

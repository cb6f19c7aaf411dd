package persistence

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"slices"

	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// A raft log is a log whose appends are the entries of a raft group: each has
// an index and a term, and some have no records. Batches lie under their
// offsets as in any log; entries without records, of which there are few, lie
// under their index. Every term begins with one of these, so that they are the
// table of terms as well.

// Families of keys of a raft log, besides its entries.
const (
	KeyHardState = 'h' // raft's term, vote and commit
	KeyConfState = 'c' // raft's members
	KeyMark      = 'm' // the entry before the first one kept
	KeySnapshot  = 's' // of a partition: its producers, transactions and epochs
	KeyTimes     = 't' // of a partition: its index of times
)

// TypeAfterGap is added to the Type of a batch whose Index may be more than one above that of the
// entry before it: compaction has dropped the entries between them, and they are not stored.
const TypeAfterGap = logindex.AfterGap

// follows reports whether an entry of this index and type may come directly after the entry last.
func follows(last, index uint64, entryType uint8) bool {
	return index == last+1 || index > last && entryType&TypeAfterGap != 0
}

// orderedKeys are the families that move with the appends of a log. Hard state
// does not: under a lazy policy too it is on disk before it is answered for.
var orderedKeys = []byte{KeyConfState, KeyMark, KeySnapshot, KeyTimes}

// StateKey is a key that belongs to the log, of one of the families above.
func (l *Log) StateKey(family byte, more ...byte) []byte {
	return append(logKey(l.gid, family), more...)
}

// statePrefixes are the prefixes of the state of log gid.
func (o LogOptions) statePrefixes(gid uint32) [][]byte {
	state := slices.Clone(o.State)
	if o.Raft {
		for _, family := range orderedKeys {
			state = append(state, logKey(gid, family))
		}
	}
	return state
}

// isRaft says whether log gid, with these prefixes of state, is a raft log.
func isRaft(gid uint32, state [][]byte) bool {
	mark := logKey(gid, KeyMark)
	return slices.ContainsFunc(state, func(p []byte) bool { return bytes.Equal(p, mark) })
}

// Mark is what is left of the entries before the first one kept: the last of
// them, and the offset behind it.
type Mark struct {
	EntryID
	Next record.Offset
}

const markSize = 28

// Set is the change that stores m in l. It belongs into the write that trims.
func (m Mark) Set(l *Log) KV { return KV{l.StateKey(KeyMark), m.Encode()} }

// Encode is how m is stored.
func (m Mark) Encode() []byte {
	b := binary.BigEndian.AppendUint64(nil, m.Index)
	b = binary.BigEndian.AppendUint64(b, m.Term)
	b = appendOffset(b, m.Next)
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, segment.Table))
}

// DecodeMark reads what Encode wrote.
func DecodeMark(v []byte) (m Mark, err error) {
	if len(v) != markSize || crc32.Checksum(v[:markSize-4], segment.Table) != binary.BigEndian.Uint32(v[markSize-4:]) {
		return m, errors.New("the record of the last trimmed raft entry is corrupt")
	}
	m.Index, m.Term = binary.BigEndian.Uint64(v), binary.BigEndian.Uint64(v[8:])
	m.Next = offsetOf(v[:24])
	return m, nil
}

// Mark of the log; that of one never trimmed is zero.
func (l *Log) Mark() (m Mark, err error) {
	v, ok, err := l.kv.get(logKey(l.gid, KeyMark))
	if err != nil || !ok {
		return m, err
	}
	if m, err = DecodeMark(v); err != nil {
		return m, l.damaged(0, l.Start(), err.Error())
	}
	return m, nil
}

// Recordless calls fn for every entry without records, in order.
func (l *Log) Recordless(fn func(Entry) error) error {
	return scanFlushed(l.queue, l.kv, logKey(l.gid, 'n'), func(k, v []byte) error {
		e, _, err := decodeEntry(k, v)
		if err != nil {
			return l.damaged(e.Base, e.Base, err.Error())
		}
		return fn(e)
	})
}

// ForgetRecordless is the change that deletes e.
func (l *Log) ForgetRecordless(e Entry) []byte { return appendRecordlessKey(nil, l.gid, e.Index) }

// RaftLogs implements Store.RaftLogs.
func (c *catalogue) RaftLogs() []*Log {
	return slices.DeleteFunc(c.sortedLogs(), func(l *Log) bool { return !isRaft(l.gid, l.state) })
}

// loadLast finds the last entry of a raft log.
func (s *kvStore) loadLast(l *Log) error {
	m, err := l.Mark()
	if err != nil {
		return err
	}
	last := m.EntryID
	prefixes := [][]byte{logKey(l.gid, 'o'), logKey(l.gid, 'n')}
	if g := l.gen.Load(); g != nil {
		prefixes = append(prefixes, generationPrefix(l.gid, g.number))
	}
	for _, prefix := range prefixes {
		k, v, err := s.lastKey(prefix)
		if err != nil {
			return err
		}
		if k == nil {
			continue
		}
		x, err := decodeValue(k, v)
		if err != nil {
			return l.damaged(offsetOf(k), offsetOf(k)+1, err.Error())
		}
		if x.LastIndex > last.Index {
			last = EntryID{x.LastIndex, x.LastTerm}
		}
	}
	l.lastIndex.Store(last.Index)
	l.lastTerm.Store(last.Term)
	return nil
}

// Find returns the first batch that ends at from or behind it; ok is false when
// there is none below the end.
func (l *Log) Find(from record.Offset) (e Entry, ok bool, err error) {
	err = l.Entries(from, func(found Entry) bool {
		e, ok = found, true
		return false
	})
	return e, ok, err
}

// Before returns the last batch that ends before to; ok is false when none is
// kept.
func (l *Log) Before(to record.Offset) (e Entry, ok bool, err error) {
	if err := l.queue.flushLazy(); err != nil {
		return e, false, err
	}
	for _, e := range slices.Backward(l.memoryFrom(0, math.MaxInt)) {
		if e.Last < to {
			return e, true, nil
		}
	}
	return l.lastBatch(to, math.MaxUint64)
}

// errIndexes says that the indexes of a raft log have a gap.
var errIndexes = errors.New("entries are missing")

// examineIndexes looks for gaps in the indexes of a raft log.
func (l *Log) examineIndexes() (doubts []Doubt, err error) {
	mark, err := l.Mark()
	if err != nil {
		return nil, err
	}
	var others []Entry
	err = l.Recordless(func(e Entry) error {
		if e.Index > mark.Index { // others are not yet swept
			others = append(others, e)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	want := mark.EntryID
	next := func(e Entry) {
		rewritten := l.gen.Load().holds(e.Last) // compaction drops entries
		falls := e.Index > mark.Index && (e.Index <= want.Index || e.Term < want.Term)
		if e.Index > want.Index && !follows(want.Index, e.Index, e.Type) && !rewritten || falls {
			doubts = append(doubts, Doubt{Log: l.name, First: e.Base, Next: e.Base, What: fmt.Sprintf("entry %d of term %d follows entry %d of term %d: %v", e.Index, e.Term, want.Index, want.Term, errIndexes)})
		}
		if e.Index > want.Index {
			want = EntryID{e.Index, e.Term}
		}
	}
	err = l.scanValues(l.Start(), func(x indexValue, from record.Offset) error {
		for len(others) > 0 && others[0].Index < x.FirstIndex {
			next(others[0])
			others = others[1:]
		}
		partly := x.Batches > 1 && x.Base < from // its first batches were trimmed or compacted
		if !partly {
			next(Entry{Base: x.Base, Last: x.Last, Index: x.FirstIndex, Term: x.FirstTerm, Type: x.FirstType})
		}
		between := uint64(0)
		for ; len(others) > 0 && others[0].Index < x.LastIndex; others = others[1:] {
			between++
		}
		if between < x.Between && !partly && !compacted(x.Key) && x.FirstIndex > mark.Index {
			doubts = append(doubts, Doubt{Log: l.name, First: x.Base, Next: x.Base, What: fmt.Sprintf("between entries %d and %d: %v", x.FirstIndex, x.LastIndex, errIndexes)})
		}
		if x.LastIndex > want.Index {
			want = EntryID{x.LastIndex, x.LastTerm}
		}
		return nil
	})
	for _, e := range others {
		next(e)
	}
	var d *ErrDamaged
	if errors.As(err, &d) {
		err = nil // examine has said so
	}
	return doubts, err
}

package persistence

import (
	"slices"

	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/record"
)

// A raft log is a log whose appends are the entries of a raft group: each has
// an index and a term, and some have no records. Batches lie under their
// offsets as in any log; entries without records, of which there are few, lie
// under their index. Every term begins with one of these, so that they are the
// table of terms as well.

// TypeAfterGap is added to the Type of a batch whose Index may be more than one above that of the
// entry before it: compaction has dropped the entries between them, and they are not stored.
const TypeAfterGap = logindex.AfterGap

// orderedKeys are the families that move with the appends of a log. Hard state
// does not: under a lazy policy too it is on disk before it is answered for.
var orderedKeys = []byte{KeyConfState, KeyMark, KeySnapshot, KeyTimes}

// StateKey is a key that belongs to the log, of a family such as KeyHardState.
func (l *Log) StateKey(family byte, more ...byte) []byte {
	return append(keys.Log(l.index.GID, family), more...)
}

// statePrefixes are the prefixes of the state of log gid.
func (o LogOptions) statePrefixes(gid uint32) [][]byte {
	state := slices.Clone(o.State)
	if o.Raft {
		for _, family := range orderedKeys {
			state = append(state, keys.Log(gid, family))
		}
	}
	return state
}

// Mark is what is left of the entries before the first one kept: the last of
// them, and the offset behind it.
type Mark struct {
	EntryID
	Next record.Offset
}

// Set is the change that stores m in l. It belongs into the write that trims.
func (m Mark) Set(l *Log) KV { return KV{Key: l.StateKey(KeyMark), Value: m.Encode()} }

// Encode is how m is stored.
func (m Mark) Encode() []byte { return layout.Mark(m).Encode() }

// DecodeMark reads what Encode wrote.
func DecodeMark(v []byte) (Mark, error) {
	m, err := layout.DecodeMark(v)
	return Mark(m), err
}

// ForgetRecordless is the change that deletes e.
func (l *Log) ForgetRecordless(e Entry) []byte {
	return keys.AppendRecordless(nil, l.index.GID, e.Index)
}

// RaftLogs implements Store.RaftLogs.
func (c *catalogue) RaftLogs() []*Log {
	return slices.DeleteFunc(c.sortedLogs(), func(l *Log) bool { return !l.index.IsRaft() })
}

// Mark of the log; that of one never trimmed is zero.
func (l *Log) Mark() (Mark, error) {
	m, err := l.index.Mark()
	return Mark(m), err
}

package layout

import (
	"encoding/binary"
	"errors"

	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/record"
)

// EntryID names a raft entry.
type EntryID struct{ Index, Term uint64 }

// Follows reports whether an entry of this index and type may come directly after the entry last.
func Follows(last, index uint64, entryType uint8) bool {
	return index == last+1 || index > last && entryType&logindex.AfterGap != 0
}

// Mark is the last Raft entry that was trimmed, and the offset after it.
type Mark struct {
	EntryID
	Next record.Offset
}

const markSize = 28

// Encode is how m is stored.
func (m Mark) Encode() []byte {
	b := binary.BigEndian.AppendUint64(nil, m.Index)
	b = binary.BigEndian.AppendUint64(b, m.Term)
	b = keys.AppendOffset(b, m.Next)
	return checksum.Append(b, 0)
}

// DecodeMark reads what Encode wrote.
func DecodeMark(v []byte) (m Mark, err error) {
	if len(v) != markSize || !checksum.Valid(v) {
		return m, errors.New("the record of the last trimmed raft entry is corrupt")
	}
	m.Index, m.Term = binary.BigEndian.Uint64(v), binary.BigEndian.Uint64(v[8:])
	m.Next = keys.OffsetOf(v[:24])
	return m, nil
}

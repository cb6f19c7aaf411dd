package layout

import (
	"encoding/binary"
	"errors"

	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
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

type Span struct{ First, Next record.Offset }

// OffsetGaps are the ranges in which no records lie: lost in a repair, or skipped after
// a crash or a restore. They ascend.
type OffsetGaps []OffsetGap

type OffsetGap struct {
	Span
	Why string
}

// LostInRepair is the Why of an offset gap that once had records, or must count as if it had.
const LostInRepair = "permanently lost; accepted in a repair"

// SkippedByRepair is the Why of the offset gap with which a repair ends a log.
const SkippedByRepair = "skipped by a repair"

// Lost reports that v once had records.
func (v OffsetGap) Lost() bool { return v.Why == LostInRepair }

// Past is the first offset from at on that lies in no offset gap.
func (v OffsetGaps) Past(at record.Offset) record.Offset {
	for _, s := range v {
		if s.First <= at && at < s.Next {
			at = s.Next
		}
	}
	return at
}

// EncodeOffsetGap is what is kept of a range in which no records lie.
func EncodeOffsetGap(gid uint32, s Span, why string) KV {
	return KV{keys.OffsetGap(gid, s.First), append(keys.AppendOffset(nil, s.Next), why...)}
}

func FrameSpan(f *segment.Frame) Span { return Span{f.Base, f.Base + record.Offset(f.Count)} }

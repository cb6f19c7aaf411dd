// Package layout encodes what the store keeps in Badger and in frames: index entries, positions,
// registrations and changes of state. It does no I/O. persistence/FORMAT.md has the bytes.
package layout

import (
	"encoding/binary"
	"fmt"

	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/sharedlog"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// Entry is what the store knows of one batch without reading it. One that a
// caller makes of Base and Last alone can be read too.
//
// A raft log has entries without records as well: they stand between the batch
// that ends at Last and the one that begins at Base, which is Last + 1.
type Entry struct {
	Base, Last record.Offset
	Bytes      int
	MaxTime    int64

	// Of the raft entry; an Index of 0: it is none.
	Index, Term uint64
	Type        uint8

	// The store's own: callers leave them as they are.
	Cut bool          // the entries from Index on that were there before have lost
	At  segment.Place // Segment 0: in Badger
}

// Records says whether e is a batch.
func (e Entry) Records() bool { return e.Base <= e.Last }

// FrameEntry is the entry of a batch found in a segment.
func FrameEntry(f *segment.Frame) Entry {
	return Entry{
		Base: f.Base, Last: f.Base + record.Offset(f.Count) - 1, Bytes: int(f.At.Bytes), MaxTime: f.MaxTime,
		Index: f.Entry, Term: f.Term, Type: f.Type, Cut: f.Cut, At: f.At,
	}
}

// AppendKey appends the key of e in log gid.
func AppendKey(e Entry, b []byte, gid uint32) []byte {
	if e.Records() {
		return keys.AppendEntry(b, gid, e.Last)
	}
	return keys.AppendRecordless(b, gid, e.Index)
}

// The kinds of entries: where the payload is, and whether it is a raft entry.
const (
	entryInline  = 0
	entrySegment = 1
	entryRaft    = 2 // added to either
	entryHead    = 25
	entryPlace   = 16
	raftHead     = 17 // index, term and type, before the checksum
)

func headOf(kind byte) int {
	if kind >= entryRaft {
		return entryHead + raftHead
	}
	return entryHead
}

// AppendEntry encodes e: with its payload, or with its place when inline is nil.
func AppendEntry(e Entry, b, inline []byte) []byte {
	from := len(b)
	kind := byte(entrySegment)
	if inline != nil {
		kind = entryInline
	}
	if e.Index > 0 {
		kind += entryRaft
	}
	b = append(b, kind)
	b = binary.BigEndian.AppendUint64(b, uint64(e.Base))
	b = binary.BigEndian.AppendUint64(b, uint64(e.MaxTime))
	b = binary.BigEndian.AppendUint32(b, uint32(e.Bytes))
	if e.Index > 0 {
		b = binary.BigEndian.AppendUint64(b, e.Index)
		b = binary.BigEndian.AppendUint64(b, e.Term)
		b = append(b, e.Type)
	}
	if inline != nil {
		crc := checksum.Update(checksum.Of(b[from:]), inline)
		return append(binary.BigEndian.AppendUint32(b, crc), inline...)
	}
	b = binary.BigEndian.AppendUint32(b, e.At.CRC)
	b = binary.BigEndian.AppendUint32(b, e.At.Segment)
	b = binary.BigEndian.AppendUint64(b, uint64(e.At.Offset))
	return checksum.Append(b, from)
}

// Intact says whether the checksum of the entry v, which holds its payload, is
// right.
func Intact(v []byte) bool {
	head := headOf(v[0])
	crc := checksum.Update(checksum.Of(v[:head-4]), v[head:])
	return crc == binary.BigEndian.Uint32(v[head-4:])
}

// InlineOf returns the payload that the entry v holds.
func InlineOf(v []byte) []byte { return v[headOf(v[0]):] }

// DecodeEntry reads the value of the entry with key k; inline is the payload if
// it holds it.
func DecodeEntry(k, v []byte) (e Entry, inline []byte, err error) {
	if len(v) < entryHead || len(v) < headOf(v[0]) {
		return e, nil, fmt.Errorf("index entry is truncated (%d bytes)", len(v))
	}
	e = Entry{
		Base:    record.Offset(binary.BigEndian.Uint64(v[1:])),
		Last:    keys.OffsetOf(k),
		MaxTime: int64(binary.BigEndian.Uint64(v[9:])),
		Bytes:   int(binary.BigEndian.Uint32(v[17:])),
	}
	head, kind := headOf(v[0]), v[0]
	if kind >= entryRaft {
		e.Index, e.Term, e.Type = binary.BigEndian.Uint64(v[21:]), binary.BigEndian.Uint64(v[29:]), v[37]
		kind -= entryRaft
	}
	e.At.CRC = binary.BigEndian.Uint32(v[head-4:])
	rest := v[head:]
	switch {
	case kind == entryInline && len(rest) == e.Bytes:
		inline = rest
	case kind == entrySegment && len(rest) == entryPlace:
		if !checksum.Valid(v) {
			return e, nil, fmt.Errorf("index entry checksum mismatch")
		}
		e.At.Segment = binary.BigEndian.Uint32(rest)
		e.At.Offset = int64(binary.BigEndian.Uint64(rest[4:]))
		e.At.Bytes = uint32(e.Bytes)
	default:
		return e, nil, fmt.Errorf("invalid index entry: kind %d, %d bytes", v[0], len(v))
	}
	if keys.IsRecordless(k) {
		if e.Index != uint64(keys.OffsetOf(k)) {
			return e, nil, fmt.Errorf("raft entry %d is stored under index %d", e.Index, keys.OffsetOf(k))
		}
		e.Last = e.Base - 1
		return e, inline, nil
	}
	if e.Base < 0 || e.Base > e.Last {
		return e, nil, fmt.Errorf("index entry has an invalid offset range, %d to %d", e.Base, e.Last)
	}
	return e, inline, nil
}

const positionSize = 36

func AppendPosition(b []byte, p segment.Position) []byte {
	from := len(b)
	b = binary.BigEndian.AppendUint32(b, p.Segment)
	b = binary.BigEndian.AppendUint64(b, uint64(p.Offset))
	b = binary.BigEndian.AppendUint64(b, p.Index)
	b = binary.BigEndian.AppendUint32(b, p.CRC)
	b = binary.BigEndian.AppendUint64(b, p.Write)
	return checksum.Append(b, from)
}

func DecodePosition(v []byte) (segment.Position, error) {
	if len(v) != positionSize || !checksum.Valid(v) {
		return segment.Position{}, fmt.Errorf("the stored segment position is corrupt (%d bytes)", len(v))
	}
	return segment.Position{
		Segment: binary.BigEndian.Uint32(v),
		Offset:  int64(binary.BigEndian.Uint64(v[4:])),
		Index:   binary.BigEndian.Uint64(v[12:]),
		CRC:     binary.BigEndian.Uint32(v[20:]),
		Write:   binary.BigEndian.Uint64(v[24:]),
	}, nil
}

// SharedPosition says up to where Badger has the frames of the shared segments.
func SharedPosition(p segment.Position) []KV {
	return []KV{{keys.Log(sharedlog.GID, keys.Position), AppendPosition(nil, p)}}
}

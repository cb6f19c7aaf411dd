package logindex

import (
	"encoding/binary"
	"slices"

	"github.com/sluicehq/sluice/internal/binread"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// AfterGap in a row's Type says that compaction has dropped the Raft entries before it.
const AfterGap = 0x80

// Row is the index entry of one batch.
type Row struct {
	Base, Last  record.Offset
	MaxTime     int64
	Index, Term uint64
	Type        uint8
	At          segment.Place
}

// usualRowBytes is about what a row takes, as its difference from the one before.
const usualRowBytes = 18

func appendRows(b []byte, rows []Row) []byte {
	b = slices.Grow(b, usualRowBytes*(len(rows)+1))
	var prev Row
	for _, row := range rows {
		b = binary.AppendVarint(b, int64(row.Base-prev.Last))
		b = binary.AppendVarint(b, int64(row.Last-row.Base))
		b = binary.AppendVarint(b, row.MaxTime-prev.MaxTime)
		b = binary.AppendVarint(b, int64(row.Index-prev.Index))
		b = binary.AppendVarint(b, int64(row.Term-prev.Term))
		b = binary.AppendVarint(b, int64(int32(row.At.Segment-prev.At.Segment)))
		b = binary.AppendVarint(b, row.At.Offset-prev.At.Offset)
		b = binary.AppendVarint(b, int64(int32(row.At.Bytes-prev.At.Bytes)))
		b = binary.BigEndian.AppendUint32(append(b, row.Type), row.At.CRC)
		prev = row
	}
	return b
}

// Each calls fn for the rows that end at from or later, until it returns an error.
// encoded is r.Rows, or the payload of r's directory.
func (r *Run) Each(encoded []byte, from record.Offset, fn func(Row) error) error {
	in := binread.New(encoded)
	var row Row
	for range r.Batches {
		row.Base = row.Last + record.Offset(in.Varint())
		row.Last = row.Base + record.Offset(in.Varint())
		row.MaxTime += in.Varint()
		row.Index += uint64(in.Varint())
		row.Term += uint64(in.Varint())
		row.At.Segment += uint32(in.Varint())
		row.At.Offset += in.Varint()
		row.At.Bytes += uint32(in.Varint())
		row.Type, row.At.CRC = in.Uint8(), in.Uint32()
		if in.Failed() || row.Base < r.Base || row.Last > r.Last || row.At.Segment == 0 {
			return ErrCorrupt
		}
		if row.Last < from {
			continue
		}
		if err := fn(row); err != nil {
			return err
		}
	}
	if in.Len() > 0 || row.Last != r.Last {
		return ErrCorrupt
	}
	return nil
}

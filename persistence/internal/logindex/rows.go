package logindex

import (
	"encoding/binary"
	"slices"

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

// next makes row the one that follows it at the start of b, and returns its size, or 0 if b is
// corrupt. A consumer of small batches spends much of its time here, and most differences have one byte.
func (row *Row) next(b []byte) (size int) {
	var diff [8]int64
	for i := range diff {
		if size >= len(b) {
			return 0
		}
		v, n := uint64(b[size]), 1
		if v >= 0x80 {
			if v, n = binary.Uvarint(b[size:]); n <= 0 {
				return 0
			}
		}
		diff[i], size = int64(v>>1)^-int64(v&1), size+n
	}
	const typeAndCRC = 5
	if len(b)-size < typeAndCRC {
		return 0
	}
	row.Base = row.Last + record.Offset(diff[0])
	row.Last = row.Base + record.Offset(diff[1])
	row.MaxTime += diff[2]
	row.Index += uint64(diff[3])
	row.Term += uint64(diff[4])
	row.At.Segment += uint32(diff[5])
	row.At.Offset += diff[6]
	row.At.Bytes += uint32(diff[7])
	row.Type, row.At.CRC = b[size], binary.BigEndian.Uint32(b[size+1:])
	return size + typeAndCRC
}

// Each calls fn for the rows that end at from or later, until it returns an error.
// encoded is r.Rows, or the payload of r's directory.
func (r *Run) Each(encoded []byte, from record.Offset, fn func(Row) error) error {
	var row Row
	for range r.Batches {
		size := row.next(encoded)
		if size == 0 || row.Base < r.Base || row.Last > r.Last || row.At.Segment == 0 {
			return ErrCorrupt
		}
		if encoded = encoded[size:]; row.Last < from {
			continue
		}
		if err := fn(row); err != nil {
			return err
		}
	}
	if len(encoded) > 0 || row.Last != r.Last {
		return ErrCorrupt
	}
	return nil
}

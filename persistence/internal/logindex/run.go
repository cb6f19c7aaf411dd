// Package logindex encodes runs: the index entries of many batches of a log under one Badger key.
//
// A run has a row for each batch, which says where its payload lies. The rows are either part of
// the Badger value or, once the run is packed, a directory frame in a segment. The invariants:
//
//   - A run has at least one row. Each row begins at the offset after the one before.
//   - Every row's payload is in a segment that was fsynced before the run was committed.
//   - The summary answers what a start, retention and a backup ask, so they read no directory.
//   - A run never changes. It is replaced, in one transaction.
//
// persistence/FORMAT.md has the bytes.
package logindex

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/sluicehq/sluice/internal/encoding/binread"
	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// kindRun is the first byte of a run. Entries of single batches have 0 to 3.
const kindRun = 4

// ErrCorrupt says that a run or its rows cannot be decoded.
var ErrCorrupt = errors.New("corrupt index entry of a run")

// Run is the summary of its rows, and the way to them.
type Run struct {
	Base, Last record.Offset
	Batches    int
	Bytes      int64 // of the payloads

	// These are zero outside a Raft log.
	FirstIndex, LastIndex uint64
	FirstTerm, LastTerm   uint64
	FirstType             uint8
	// Between counts the Raft entries without records that must exist between the rows.
	Between uint64

	// Extents has one element for each segment with a payload or the directory.
	Extents []Extent
	// Directory is where the rows are. Its Segment is 0 if they are in Rows.
	Directory segment.Place
	Rows      []byte
}

// Extent is the part of one segment file that a run refers to.
type Extent struct {
	Segment  uint32
	From, To int64
	// Last is the highest offset that needs it.
	Last record.Offset
}

// Summarize describes rows, of which there is at least one. It leaves Rows empty.
func Summarize(rows ...Row) Run {
	first, last := rows[0], rows[len(rows)-1]
	r := Run{
		Base: first.Base, Last: last.Last, Batches: len(rows),
		FirstIndex: first.Index, FirstTerm: first.Term, FirstType: first.Type, LastIndex: last.Index, LastTerm: last.Term,
	}
	index := first.Index
	for _, row := range rows {
		r.Bytes += int64(row.At.Bytes)
		r.refer(row.At, row.Last)
		if row.Index > index && row.Type&AfterGap == 0 {
			r.Between += row.Index - index - 1
		}
		index = row.Index
	}
	return r
}

// Unpacked is the run that holds rows in its own value.
func Unpacked(rows []Row) Run {
	r := Summarize(rows...)
	r.Rows = appendRows(nil, rows)
	return r
}

func (r *Run) refer(at segment.Place, last record.Offset) {
	if at.Segment == 0 {
		return
	}
	to := at.Offset + int64(at.Bytes)
	for i := range slices.Backward(r.Extents) {
		if x := &r.Extents[i]; x.Segment == at.Segment {
			x.From, x.To, x.Last = min(x.From, at.Offset), max(x.To, to), last
			return
		}
	}
	r.Extents = append(r.Extents, Extent{at.Segment, at.Offset, to, last})
}

// Packed reports whether the rows are in a segment.
func (r *Run) Packed() bool { return r.Directory.Segment != 0 }

// Needs reports whether the offsets from start on need a segment that matches.
func (r *Run) Needs(start record.Offset, match func(segment uint32) bool) bool {
	return slices.ContainsFunc(r.Extents, func(x Extent) bool { return x.Last >= start && match(x.Segment) })
}

// IsRun tells the Badger value of a run from that of a single batch.
func IsRun(value []byte) bool { return len(value) > 0 && value[0] == kindRun }

// Encode returns the Badger value.
func (r *Run) Encode() []byte {
	b := append(make([]byte, 0, 96+len(r.Rows)), kindRun, r.FirstType)
	b = appendUvarints(b, uint64(r.Base), uint64(r.Last), uint64(r.Batches), uint64(r.Bytes))
	b = appendUvarints(b, r.FirstIndex, r.LastIndex, r.FirstTerm, r.LastTerm, r.Between)
	b = appendUvarints(b, uint64(r.Directory.Segment), uint64(r.Directory.Offset), uint64(r.Directory.Bytes), uint64(r.Directory.CRC))
	b = appendUvarints(b, uint64(len(r.Extents)))
	for _, x := range r.Extents {
		b = appendUvarints(b, uint64(x.Segment), uint64(x.From), uint64(x.To), uint64(x.Last))
	}
	b = append(b, r.Rows...)
	return checksum.Append(b, 0)
}

func appendUvarints(b []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

// Decode reads the value that is stored under the offset last. Rows points into it.
func Decode(value []byte, last record.Offset) (Run, error) {
	end := len(value) - checksum.Size
	if !IsRun(value) || end < 1 || !checksum.Valid(value) {
		return Run{}, ErrCorrupt
	}
	in := binread.New(value[1:end])
	r := Run{FirstType: in.Uint8()}
	r.Base, r.Last = record.Offset(in.Uvarint()), record.Offset(in.Uvarint())
	r.Batches, r.Bytes = int(in.Uvarint()), int64(in.Uvarint())
	r.FirstIndex, r.LastIndex = in.Uvarint(), in.Uvarint()
	r.FirstTerm, r.LastTerm, r.Between = in.Uvarint(), in.Uvarint(), in.Uvarint()
	r.Directory = segment.Place{Segment: uint32(in.Uvarint()), Offset: int64(in.Uvarint()), Bytes: uint32(in.Uvarint()), CRC: uint32(in.Uvarint())}
	r.Extents = make([]Extent, in.Count(in.Uvarint(), 4))
	for i := range r.Extents {
		r.Extents[i] = Extent{uint32(in.Uvarint()), int64(in.Uvarint()), int64(in.Uvarint()), record.Offset(in.Uvarint())}
	}
	r.Rows = in.Rest()
	if in.Failed() || r.Last != last || r.Base < 0 || r.Base > r.Last || r.Batches < 1 {
		return Run{}, ErrCorrupt
	}
	return r, nil
}

// The number of a segment says which folder it is in, so a place needs nothing else.
// Each kind is numbered from one above its constant; a log's own segments from 1.
const (
	PackSegments       = 0x5000_0000
	SharedSegments     = 0x6000_0000
	GenerationSegments = 0x8000_0000
)

// Own reports whether the log's appends were written to segment id.
func Own(id uint32) bool { return id > 0 && id < PackSegments }

// Pack reports whether packing wrote segment id.
func Pack(id uint32) bool { return id >= PackSegments && id < SharedSegments }

// Shared reports whether segment id has batches of many logs.
func Shared(id uint32) bool { return id >= SharedSegments && id < GenerationSegments }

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

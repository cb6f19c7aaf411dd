package parquet

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"github.com/parquet-go/parquet-go/format"

	"github.com/sluicehq/sluice/internal/schema/datum"
)

// maxBoundBytes is the longest minimum or maximum that goes into the footer.
const maxBoundBytes = 256

// statistics let a reader skip a column chunk, so a wrong bound loses rows from queries.
type statistics struct {
	nulls    int64
	min, max []byte
	seen     bool
	unusable bool // a value is NaN, which has no order, or a bound is too long
}

func (s *statistics) observe(c *column, v []byte) {
	if s.unusable {
		return
	}
	low, high := !s.seen || c.compare(v, s.min) < 0, !s.seen || c.compare(v, s.max) > 0
	if (low || high) && len(v) > maxBoundBytes || c.isFloat() && math.IsNaN(floatOf(v)) {
		s.unusable = true
		return
	}
	if low {
		s.min = append(s.min[:0], v...)
	}
	if high {
		s.max = append(s.max[:0], v...)
	}
	s.seen = true
}

// bounds returns nil if the footer gets none.
func (s *statistics) bounds(c *column) (low, high []byte) {
	if !s.seen || s.unusable {
		return nil, nil
	}
	if c.isFloat() { // the format wants a zero to be -0 as a minimum and +0 as a maximum
		if floatOf(s.min) == 0 {
			s.min[c.width-1] = 0x80
		}
		if floatOf(s.max) == 0 {
			s.max[c.width-1] = 0
		}
	}
	return append([]byte{}, s.min...), append([]byte{}, s.max...) // an empty text is a bound too
}

func (c *column) isFloat() bool { return c.typ == format.Float || c.typ == format.Double }

func (c *column) compare(a, b []byte) int {
	switch {
	case c.typ == format.Int32:
		return cmp.Compare(int32(binary.LittleEndian.Uint32(a)), int32(binary.LittleEndian.Uint32(b)))
	case c.typ == format.Int64:
		return cmp.Compare(int64(binary.LittleEndian.Uint64(a)), int64(binary.LittleEndian.Uint64(b)))
	case c.isFloat():
		return cmp.Compare(floatOf(a), floatOf(b))
	case c.leaf.decimal != nil && a[0] != b[0]:
		return cmp.Compare(int8(a[0]), int8(b[0]))
	}
	return bytes.Compare(a, b)
}

func floatOf(v []byte) float64 {
	if len(v) == 4 {
		return float64(math.Float32frombits(binary.LittleEndian.Uint32(v)))
	}
	return math.Float64frombits(binary.LittleEndian.Uint64(v))
}

// Summary describes a column over all row groups of a file.
type Summary struct {
	FieldID int
	Field   string     // the top-level field that it is, or is in
	Kind    datum.Kind // of the stored values: String for an enum
	Decimal bool

	// Values include Nulls, and those include the rows in which an enclosing record is null.
	Values, Nulls, NaNs int64

	// Min and Max are nil if all values are null or NaN. A decimal is big-endian and minimal, and other
	// numbers are little-endian. Of longer values they are the first 256 bytes.
	Min, Max []byte
}

// Summaries describes the columns outside arrays and maps, after Close.
func (w *Writer) Summaries() []Summary {
	var all []Summary
	for i := range w.shredder.columns {
		c := &w.shredder.columns[i]
		if c.leaf.maxRep > 0 {
			continue
		}
		s := Summary{
			FieldID: c.leaf.id, Field: c.leaf.path[0], Kind: c.leaf.kind, Decimal: c.leaf.decimal != nil,
			Values: c.summary.values, Nulls: c.summary.nulls, NaNs: c.summary.nans,
			Min: slices.Clone(c.summary.min), Max: slices.Clone(c.summary.max),
		}
		if s.Kind == datum.Enum || c.leaf.storedAs == asText {
			s.Kind = datum.String
		}
		if s.Decimal && c.typ != format.FixedLenByteArray {
			slices.Reverse(s.Min)
			slices.Reverse(s.Max)
		}
		if s.Decimal {
			s.Min, s.Max = datum.ShortestDecimal(s.Min), datum.ShortestDecimal(s.Max)
		}
		all = append(all, s)
	}
	return all
}

// summary collects a Summary. It takes the bounds of each chunk, and observes only the values
// that come after the chunk's statistics have become unusable.
type summary struct {
	values, nulls, nans int64
	min, max            []byte // nil until there is a value
}

func (s *summary) observe(c *column, v []byte) {
	if c.isFloat() && math.IsNaN(floatOf(v)) {
		s.nans++
		return
	}
	v = v[:min(len(v), maxBoundBytes)] // which keeps the order
	if s.min == nil {
		s.min = append([]byte{}, v...)
		s.max = append([]byte{}, v...)
	}
	if c.compare(v, s.min) < 0 {
		s.min = append(s.min[:0], v...)
	}
	if c.compare(v, s.max) > 0 {
		s.max = append(s.max[:0], v...)
	}
}

func (s *summary) addChunk(c *column) {
	s.values += c.total
	s.nulls += c.statistics.nulls
	if c.statistics.seen {
		s.observe(c, c.statistics.min)
		s.observe(c, c.statistics.max)
	}
}

package parquet

import (
	"math"
	"slices"

	"github.com/parquet-go/parquet-go/format"

	"github.com/sluicehq/sluice/internal/schema/datum"
)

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

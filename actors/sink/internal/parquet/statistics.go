package parquet

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"

	"github.com/parquet-go/parquet-go/format"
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

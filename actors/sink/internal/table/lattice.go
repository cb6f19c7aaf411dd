package table

import (
	"time"

	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
	"github.com/sluicehq/sluice/actors/sink/internal/widen"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

// The types of scalar columns, from narrow to wide:
//
//	int < long < decimal < larger decimal < double
//	float < double
//	date < timestamp in milliseconds < timestamp in microseconds, with or without a zone
//	fixed < bytes
//	all of these, and boolean < text
//
// A wider type may lack a few values of a narrower one, as a double lacks 64-bit ids. A column that
// meets such a value, in a record or in its files, becomes text.

var (
	longType   = widen.Type{Kind: datum.Long}
	doubleType = widen.Type{Kind: datum.Double}
	bytesType  = widen.Type{Kind: datum.Bytes}
)

// typ returns the type of a scalar column.
func (c *column) typ() widen.Type {
	t := widen.Type{Kind: c.Kind, Clock: c.Clock, Precision: c.Precision, Scale: c.Scale}
	if c.Precision > 0 {
		t.Kind = datum.Bytes // a Fixed is the same decimal in a file
	}
	return t
}

// join returns the narrowest type that a column of type a needs for the values of b.
func join(a, b widen.Type) widen.Type {
	switch {
	case a == b:
		return a
	case a.Clock != "" && b.Clock != "":
		return joinTimes(a, b)
	case isRaw(a) && isRaw(b):
		return bytesType
	case !isNumber(a) || !isNumber(b):
		return widen.Text
	case wholeDigits(a) < 0 || wholeDigits(b) < 0:
		return doubleType
	case a.Precision == 0 && b.Precision == 0:
		return longType
	}
	scale := max(a.Scale, b.Scale)
	precision := min(max(wholeDigits(a), wholeDigits(b))+scale, parquet.MaxPrecision)
	return widen.Type{Kind: datum.Bytes, Precision: precision, Scale: scale}
}

// joinTimes never widens to nanoseconds, which end in 2262.
func joinTimes(a, b widen.Type) widen.Type {
	own, other := datum.ClockNamed(a.Clock), datum.ClockNamed(b.Clock)
	switch {
	case own.Family == other.Family && own.Unit <= other.Unit, other.Family == datum.Date && own.Family != datum.TimeOfDay:
		return a
	case own.Family == other.Family, own.Family == datum.Date && other.Family != datum.TimeOfDay:
		return widen.Type{Kind: datum.Long, Clock: other.In(time.Microsecond).Name}
	}
	return widen.Text
}

func isRaw(t widen.Type) bool {
	return t.Precision == 0 && (t.Kind == datum.Bytes || t.Kind == datum.Fixed)
}

func isNumber(t widen.Type) bool {
	return t.Precision > 0 || t.Clock == "" && datum.Int <= t.Kind && t.Kind <= datum.Double
}

// wholeDigits is the number of digits before the point of an integer or decimal, and else -1.
func wholeDigits(t widen.Type) int {
	switch {
	case t.Precision > 0:
		return t.Precision - t.Scale
	case t.Kind == datum.Int:
		return 10
	case t.Kind == datum.Long:
		return 19
	}
	return -1
}

// isPromotion reports whether Iceberg, and most readers of a lake, read files of one type as the other.
func isPromotion(from, to widen.Type) bool {
	switch {
	case from.Precision > 0:
		return to.Precision > from.Precision && to.Scale == from.Scale
	case from.Clock != "":
		return false
	}
	return from.Kind == datum.Int && to == longType || from.Kind == datum.Float && to == doubleType
}

// inFiles returns the type that files have for a column: see parquet.ParseStrictSchema.
func (o *Options) inFiles(t widen.Type) widen.Type {
	switch clock := datum.ClockNamed(t.Clock); {
	case clock == nil, !o.strict:
	case clock.Family == datum.TimeOfDay, clock.Unit == time.Nanosecond:
		return widen.Text
	case clock.Unit == time.Millisecond:
		t.Clock = clock.In(time.Microsecond).Name
	}
	return t
}

// widensInPlace reports whether c can get a wider type without a rewrite of files.
func (o *Options) widensInPlace(c *column, to widen.Type) bool {
	if c.ID == 0 || o.Iceberg != nil && isPromotion(c.typ(), to) {
		return true
	}
	return !c.Given && o.inFiles(c.typ()) == o.inFiles(to)
}

// become gives a scalar column a wider type.
func (c *column) become(to widen.Type) {
	from := c.typ()
	clock := datum.ClockNamed(from.Clock)
	c.Millis = to.Clock != "" && (c.Millis || clock != nil && clock.Unit == time.Millisecond)
	if !isInteger(to.Kind) {
		c.Counts = ""
	}
	if to == widen.Text && c.ID != 0 {
		c.Was = &from
		if isRaw(from) {
			c.Was = new(bytesType)
		}
	}
	c.Kind, c.Clock, c.Precision, c.Scale, c.Size = to.Kind, to.Clock, to.Precision, to.Scale, 0
}

// widerFor returns the narrowest type that a column of type t needs for a scalar of plain JSON.
func widerFor(t widen.Type, value []byte) widen.Type {
	if holds(t, value) {
		return t
	}
	if t = join(t, suggestedBy(datum.UnquoteLiteral(value))); holds(t, value) {
		return t
	}
	return widen.Text
}

// suggestedBy returns the type of a column whose first value is a scalar of plain JSON.
func suggestedBy(value []byte) widen.Type {
	if t := scalarTypeOf(datum.ScalarOf(value)); holds(t, value) {
		return t
	}
	return widen.Text
}

func holds(t widen.Type, value []byte) bool {
	if t == widen.Text {
		return true
	}
	c := column{Kind: t.Kind, Clock: t.Clock, Precision: t.Precision, Scale: t.Scale}
	return datum.HoldsLoosely(c.plainType(), value)
}

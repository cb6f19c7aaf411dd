package table

import (
	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

// widen makes a numeric column hold the values of another too, where readers unify the two types.
func (c *column) widen(other *column, strict bool) {
	isFloat := func(c *column) bool { return c.Kind == datum.Float || c.Kind == datum.Double }
	whole, wholeOther := c.wholeDigits(), other.wholeDigits()
	if strict && c.isLong() {
		whole++ // Spark reads a long as a decimal only from 20 digits on
	}
	switch {
	case c.Clock != "", strict && c.isLong() && isFloat(other): // see matcher.keepLongs
	case c.Precision > 0 || other.Precision > 0:
		scale := max(c.Scale, other.Scale)
		precision := min(max(whole, wholeOther)+scale, parquet.MaxPrecision)
		if scale = min(scale, precision-whole); min(whole, wholeOther) >= 0 && precision > c.Precision {
			c.Kind, c.Size, c.Precision, c.Scale = datum.Bytes, 0, precision, scale
		}
	case c.Kind == other.Kind:
	case whole >= 0 && wholeOther >= 0:
		c.Kind = datum.Long
	case (isFloat(c) || whole >= 0) && (isFloat(other) || wholeOther >= 0):
		c.Kind = datum.Double
	}
}

// wholeDigits is the number of digits before the point of an integer or decimal, and else -1.
func (c *column) wholeDigits() int {
	switch {
	case c.Precision > 0:
		return c.Precision - c.Scale
	case c.Kind == datum.Int:
		return 10
	case c.Kind == datum.Long:
		return 19
	}
	return -1
}

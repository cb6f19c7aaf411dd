package datafile

import (
	"bytes"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

// Limits that keep manifests small. They are the defaults of Iceberg's Java library.
const (
	maxMeasuredColumns = 100 // beside those whose name begins with _
	maxBoundLength     = 16  // characters of a string, or bytes
)

// addMetrics adds what lets a query skip the file. A missing bound is always safe, and a wrong one loses rows.
func addMetrics(file *iceberg.DataFileBuilder, columns []parquet.Summary) {
	values, nulls, nans := map[int]int64{}, map[int]int64{}, map[int]int64{}
	lowers, uppers := map[int][]byte{}, map[int][]byte{}
	for i, c := range columns {
		if i >= maxMeasuredColumns && !strings.HasPrefix(c.Field, "_") {
			continue
		}
		values[c.FieldID] = c.Values
		nulls[c.FieldID] = c.Nulls
		if c.Kind == datum.Float || c.Kind == datum.Double {
			nans[c.FieldID] = c.NaNs
		}
		lower, upper := bounds(c)
		if lower != nil {
			lowers[c.FieldID] = lower
		}
		if upper != nil {
			uppers[c.FieldID] = upper
		}
	}
	file.ValueCounts(values).NullValueCounts(nulls).NaNValueCounts(nans).LowerBoundValues(lowers).UpperBoundValues(uppers)
}

// bounds are in Iceberg's single-value serialization. Either is nil if there is none.
func bounds(c parquet.Summary) (lower, upper []byte) {
	switch {
	case c.Min == nil:
		return nil, nil
	case c.NaNs > 0: // A bound cannot be NaN, yet in Spark and DuckDB NaN matches "x > 1".
		return nil, nil
	case c.Decimal:
		return c.Min, c.Max
	case c.Kind == datum.Float || c.Kind == datum.Double:
		return signZero(c.Min, 0x80), signZero(c.Max, 0)
	case c.Kind == datum.String:
		lower, _ = cutString(c.Min)
		return lower, upperString(c.Max)
	case c.Kind == datum.Bytes:
		return c.Min[:min(len(c.Min), maxBoundLength)], upperBytes(c.Max)
	case c.Kind == datum.Fixed && len(c.Min) >= maxBoundLength:
		// A fixed cannot be truncated, and one of 16 bytes may be a UUID, which Java orders as signed.
		return nil, nil
	}
	return c.Min, c.Max
}

// signZero gives a little-endian float that is zero a sign, since Iceberg orders -0 before +0.
func signZero(v []byte, sign byte) []byte {
	last := len(v) - 1
	if v[last]&0x7f != 0 || len(bytes.Trim(v[:last], "\x00")) > 0 {
		return v
	}
	return append(make([]byte, last, last+1), sign)
}

// cutString returns the first characters of s, or nil if they are not UTF-8.
func cutString(s []byte) (prefix []byte, whole bool) {
	end := 0
	for range maxBoundLength {
		_, size := utf8.DecodeRune(s[end:])
		end += size
	}
	if !utf8.Valid(s[:end]) {
		return nil, false
	}
	return s[:end], end == len(s)
}

// upperString returns a short string that is not below s, nor below any that s was truncated from.
func upperString(s []byte) []byte {
	const firstSurrogate, afterSurrogates = 0xd800, 0xe000
	prefix, whole := cutString(s)
	if whole {
		return prefix
	}
	for len(prefix) > 0 {
		last, size := utf8.DecodeLastRune(prefix)
		prefix = prefix[:len(prefix)-size]
		next := last + 1
		if next == firstSurrogate {
			next = afterSurrogates
		}
		if next <= utf8.MaxRune {
			return utf8.AppendRune(slices.Clone(prefix), next)
		}
	}
	return nil
}

// upperBytes is upperString for bytes.
func upperBytes(v []byte) []byte {
	if len(v) <= maxBoundLength {
		return v
	}
	for i, b := range slices.Backward(v[:maxBoundLength]) {
		if b != 0xff {
			return append(slices.Clone(v[:i]), b+1)
		}
	}
	return nil
}

package parquet

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/sluicehq/sluice/internal/eventtime"
)

const day = 24 * time.Hour

// clock is a logical type that counts units of time.
type clock struct {
	kind   kind
	unit   time.Duration
	layout string // of its text in JSON; a fraction of a second may follow
}

// The layouts also tell the four families apart.
const (
	layoutDate    = time.DateOnly
	layoutTime    = time.TimeOnly
	layoutLocal   = "2006-01-02T15:04:05"
	layoutInstant = time.RFC3339
)

var clocks = map[string]*clock{
	"date":                   {kindInt, day, layoutDate},
	"time-millis":            {kindInt, time.Millisecond, layoutTime},
	"time-micros":            {kindLong, time.Microsecond, layoutTime},
	"timestamp-millis":       {kindLong, time.Millisecond, layoutInstant},
	"timestamp-micros":       {kindLong, time.Microsecond, layoutInstant},
	"timestamp-nanos":        {kindLong, time.Nanosecond, layoutInstant},
	"local-timestamp-millis": {kindLong, time.Millisecond, layoutLocal},
	"local-timestamp-micros": {kindLong, time.Microsecond, layoutLocal},
	"local-timestamp-nanos":  {kindLong, time.Nanosecond, layoutLocal},
}

// parse returns the count of units that text stands for. Finer digits are dropped.
func (c *clock) parse(text []byte) (int64, error) {
	t, ok := c.read(string(text))
	if !ok {
		example := time.Date(2026, 1, 31, 23, 59, 59, 0, time.UTC).Format(c.layout)
		return 0, fmt.Errorf("want a number or a time such as %q, got %s", example, quote(text))
	}
	switch c.layout {
	case layoutDate:
		return t.Unix() / int64(day/time.Second), nil
	case layoutTime:
		return int64(t.Sub(t.Truncate(day)) / c.unit), nil
	}
	if c.unit == time.Nanosecond && (t.Before(time.Unix(0, math.MinInt64)) || t.After(time.Unix(0, math.MaxInt64))) {
		return 0, fmt.Errorf("%s is outside the years 1677 to 2262, which nanoseconds can hold", quote(text))
	}
	return t.Unix()*int64(time.Second/c.unit) + int64(t.Nanosecond())/int64(c.unit), nil
}

// noZone marks a time whose text has no offset.
var noZone = time.FixedZone("none", 0)

// read takes an offset where the type is an instant, and nowhere else.
func (c *clock) read(text string) (time.Time, bool) {
	if c.layout == layoutTime {
		t, err := time.Parse(layoutTime, text)
		return t, err == nil
	}
	t, ok := eventtime.ISO(text, noZone)
	return t, ok && (t.Location() != noZone) == (c.layout == layoutInstant) && (len(text) <= len(layoutDate)) == (c.layout == layoutDate)
}

// checkUnit refuses a number in JSON that would be stored as a wrong time.
func (c *clock) checkUnit(count int64) error {
	if c != nil && c.layout != layoutDate && c.layout != layoutTime && eventtime.WrongUnit(count, c.unit) {
		return fmt.Errorf("%d does not look like a count of %v since 1970: check its unit, or write the time as a string", count, c.unit)
	}
	return nil
}

// check refuses a count that a reader would fail on.
func (c *clock) check(count int64) error {
	switch {
	case c.layout == layoutTime && (count < 0 || count >= int64(day/c.unit)):
		return errors.New("a time of day must be between 00:00:00 and 23:59:59")
	case c.layout == layoutTime || c.unit == time.Nanosecond:
		return nil
	}
	const firstDay, lastDay = -719162, 2932896 // 0001-01-01 and 9999-12-31
	if perDay := int64(day / c.unit); count < firstDay*perDay || count >= (lastDay+1)*perDay {
		return fmt.Errorf("%d is outside the years 1 to 9999: check its unit", count)
	}
	return nil
}

// Package eventtime reads and writes the forms that a time has in events. All that takes a time
// from an event uses a Reader, so that one text is one instant everywhere.
package eventtime

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// The errors of Read. They do not quote the text, which an interceptor may have to mask.
var (
	ErrNoTime   = errors.New("it is not a time in a known format")
	ErrZoneName = errors.New("the name of its zone is unknown or has several meanings, as CST has; set the time zone to the place that uses it")
)

const (
	// The times that a Reader accepts, in seconds since the epoch: the years 1 to 9999.
	earliest, latest = -62135596800, 253402300799
	// countTo is in 2286. A number that auto would read as a later time is no count at all.
	countTo = 1e10
	// recentFrom is September 2001.
	recentFrom = 1e9

	// leapYear stands in for a missing year, so that 29 February can be read.
	leapYear = 2000
	// aheadMax is how far in the future a time without a year may be.
	aheadMax = 7 * 24 * time.Hour
)

var units = map[string]time.Duration{"seconds": time.Second, "millis": time.Millisecond, "micros": time.Microsecond, "nanos": time.Nanosecond}

// Reader reads the times of one format. It does not change, and is safe for concurrent use.
type Reader struct {
	zone *time.Location // of times without an offset, and of the names of zones
	// unit is that of a count. parse reads other formats. Without either, the format is auto.
	unit       time.Duration
	parse      func(text string) (stamp, bool)
	onlyRecent bool
}

// stamp is a time as a text states it.
type stamp struct {
	clock     time.Time // the date and the time of day, as if in UTC
	noYear    bool      // clock is in leapYear
	hasOffset bool
	offset    int    // seconds east
	zoneName  string // counts only without an offset
}

// Auto returns a Reader of ISO 8601, of counts since the epoch whose size tells their unit, and
// of dates that begin with the year or name the month.
func Auto(zone *time.Location) Reader { return Reader{zone: zone} }

// Recent is Auto for a field that is not known to hold a time. It refuses counts before
// September 2001, which are more likely durations or ids.
func Recent(zone *time.Location) Reader { return Reader{zone: zone, onlyRecent: true} }

// NewReader returns a Reader of auto, seconds, millis, micros, nanos, iso8601 or a SimpleDateFormat pattern.
func NewReader(format string, zone *time.Location) (Reader, error) {
	switch word := strings.ToLower(format); {
	case word == "auto" || units[word] != 0:
		return Reader{zone: zone, unit: units[word]}, nil
	case word == "iso8601":
		return Reader{zone: zone, parse: parseAnyISO}, nil
	}
	r, err := NewPatternReader(format, SimpleDate, zone)
	if err != nil {
		return r, withFormats(err)
	}
	return r, nil
}

func withFormats(err error) error {
	return fmt.Errorf("%w; or use seconds, millis, micros, nanos or iso8601", err)
}

// Read does not keep text. The result is in the offset that the text states, or else in a zone.
func (r Reader) Read(text string, c *Context) (time.Time, error) {
	t, err := r.read(strings.TrimSpace(text), c)
	if err == nil && (t.Unix() < earliest || t.Unix() > latest) {
		return t, ErrNoTime
	}
	return t, err
}

func (r Reader) read(text string, c *Context) (time.Time, error) {
	if r.unit != 0 {
		return r.readCount(text)
	}
	parse := r.parse
	if parse == nil {
		parse = parseCommon
	}
	s, ok := parse(text)
	switch {
	case !ok && r.parse == nil:
		return r.readCount(text)
	case !ok:
		return time.Time{}, ErrNoTime
	case s.noYear:
		return r.inLatestYear(s, c)
	}
	return r.instant(s, c)
}

func parseCommon(text string) (stamp, bool) {
	if s, ok := parseAnyISO(text); ok || leadingDigits(text) > 4 {
		return s, ok
	}
	return parseSpelled(text)
}

func (r Reader) readCount(text string) (time.Time, error) {
	t, ok := parseEpoch(text, r.unit)
	if seconds := t.Unix(); r.unit == 0 {
		ok = ok && seconds < countTo && (!r.onlyRecent || seconds >= recentFrom)
	}
	if !ok {
		return t, ErrNoTime
	}
	return t.In(r.zone), nil
}

func (r Reader) instant(s stamp, c *Context) (time.Time, error) {
	zone := r.zone
	if !s.hasOffset && s.zoneName != "" {
		s.offset, s.hasOffset = offsetNamed(s.zoneName, s.clock, zone)
		if !s.hasOffset {
			zone = placeNamed(s.zoneName)
		}
	}
	switch {
	case s.hasOffset:
		return s.clock.Add(-time.Duration(s.offset) * time.Second).In(fixedZone(s.offset)), nil
	case zone == nil:
		return time.Time{}, ErrZoneName
	}
	return c.inZone(s.clock, zone), nil
}

// inLatestYear moves s from leapYear to the latest year in which it is not far in the future.
func (r Reader) inLatestYear(s stamp, c *Context) (time.Time, error) {
	limit := c.now().Add(aheadMax).UTC()
	for year := limit.Year(); year >= limit.Year()-8; year-- { // leap years are up to 8 apart
		moved := s.clock.AddDate(year-leapYear, 0, 0)
		if moved.Day() == s.clock.Day() && !moved.After(limit) {
			s.clock = moved
			return r.instant(s, c)
		}
	}
	return time.Time{}, ErrNoTime
}

// NewLayoutReader returns a Reader of a layout of package time. It is false for one without a date.
func NewLayoutReader(layout string, zone *time.Location) (Reader, bool) {
	sample := time.Date(leapYear, time.January, 1, 0, 0, 0, 0, time.UTC)
	hasDate := sample.Format(layout) != sample.AddDate(1, 1, 1).Format(layout)
	hasOffset := strings.Contains(layout, "-07") || strings.Contains(layout, "Z07")
	hasName := strings.Contains(layout, "MST")
	parse := func(text string) (s stamp, ok bool) {
		t, err := time.ParseInLocation(layout, text, time.UTC)
		if err != nil {
			return s, false
		}
		// Package time makes up a zone for a name that it does not know, and leaves the clock in UTC.
		name, offset := t.Zone()
		s.clock = t.UTC()
		if hasOffset {
			s.clock = s.clock.Add(time.Duration(offset) * time.Second)
			s.hasOffset, s.offset = true, offset
		} else if hasName {
			s.zoneName = name
		}
		if s.noYear = s.clock.Year() == 0; s.noYear {
			s.clock = s.clock.AddDate(leapYear, 0, 0)
		}
		return s, max(offset, -offset) <= 24*hour
	}
	return Reader{zone: zone, parse: parse}, hasDate
}

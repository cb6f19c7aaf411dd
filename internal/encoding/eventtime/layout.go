package eventtime

import (
	"strings"
	"time"
)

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

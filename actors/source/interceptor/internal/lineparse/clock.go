package lineparse

import (
	"errors"
	"regexp"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/encoding/eventtime"
)

const (
	// leapYear stands in for a missing year, so that 29 February can be read.
	leapYear     = 2000
	leapYearText = "2000 "
	// aheadMax is how far in the future a time without a year may be.
	aheadMax = 7 * 24 * time.Hour
)

// clock reads the times of one form.
type clock struct {
	zone *time.Location // of times without an offset
	now  func() time.Time
	// format is nil for the forms that need no pattern.
	format *eventtime.Format
	noYear bool
	buf    []byte
}

var quotedText = regexp.MustCompile(`'[^']*'`)

// withFormat returns a clock for a value of time.format.
func (c *clock) withFormat(name string, dates eventtime.Compiler) (*clock, error) {
	made := &clock{zone: c.zone, now: c.now}
	f, err := eventtime.New(name, eventtime.Wall, func(pattern string, zone *time.Location) (eventtime.Pattern, error) {
		if strings.Contains(pattern, "%") {
			return nil, errors.New("write the pattern in SimpleDateFormat's letters, such as yyyy-MM-dd HH:mm:ss")
		}
		if strings.HasSuffix(pattern, "'Z'") {
			zone = time.UTC
		}
		compiled, err := dates(pattern, zone)
		letters := quotedText.ReplaceAllString(pattern, "")
		switch {
		case err != nil:
			return nil, err
		case !strings.Contains(letters, "D") && (!strings.Contains(letters, "d") || !strings.ContainsAny(letters, "ML")):
			return nil, errors.New("the pattern needs a month (MM) and a day (dd), such as yyyy-MM-dd HH:mm:ss")
		case strings.ContainsAny(letters, "yY"):
			return compiled, nil
		}
		made.noYear = true
		return dates("yyyy "+pattern, zone)
	})
	made.format = &f
	return made, err
}

// read does not keep text.
func (c *clock) read(text string) (t time.Time, ok bool) {
	noYear := c.noYear
	switch {
	case c.format == nil:
		t, noYear, ok = c.readCommon(text)
	case noYear:
		c.buf = append(append(c.buf[:0], leapYearText...), text...)
		t, ok = c.format.Parse(view(c.buf))
	default:
		t, ok = c.format.Parse(text)
	}
	if !ok {
		return t, false
	}
	if noYear {
		return c.inLatestYear(t)
	}
	t = eventtime.InZone(t, c.zone)
	year := t.UTC().Year()
	return t, 1 <= year && year <= 9999
}

// isoOrCount reads ISO 8601, and a count since the epoch whose size tells its unit.
var isoOrCount, _ = eventtime.New("auto", eventtime.Wall, nil)

func (c *clock) readCommon(text string) (t time.Time, noYear, ok bool) {
	if len(text) > 4 && leadingDigits(text[:4]) == 4 {
		// A count before September 2001 is more likely a duration or an id.
		if t, ok = isoOrCount.Parse(text); ok {
			return t, false, text[4] == '-' || t.Location() == eventtime.Wall || t.Unix() >= 1e9
		}
	}
	return readSpelled(text, c.zone)
}

// inLatestYear moves t from leapYear to the latest year in which it is not far in the future.
func (c *clock) inLatestYear(t time.Time) (time.Time, bool) {
	latest := c.now().Add(aheadMax)
	for year := latest.Year() + 1; year >= latest.Year()-8; year-- { // leap years are up to 8 apart
		moved := t.AddDate(year-leapYear, 0, 0)
		if at := eventtime.InZone(moved, c.zone); moved.Day() == t.Day() && !at.After(latest) {
			return at, true
		}
	}
	return t, false
}

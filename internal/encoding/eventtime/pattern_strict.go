package eventtime

import (
	"errors"
	"slices"
	"strings"
	"time"
)

// NewPatternReader returns a Reader of a Java date pattern that reads a time right or not at all.
// Java takes ".5" for 5 ms and 30 February for March, and ignores what follows the pattern, also an offset.
func NewPatternReader(pattern string, d Dialect, zone *time.Location) (Reader, error) {
	f, err := newStrictFormat(pattern, d, zone)
	switch {
	case strings.Contains(pattern, "%") && (err != nil || !f.hasDate()):
		return Reader{}, errors.New("write the pattern in SimpleDateFormat's letters, such as yyyy-MM-dd HH:mm:ss")
	case err != nil:
		return Reader{}, err
	case !f.hasDate():
		return Reader{}, errors.New("the pattern needs a month (MM) and a day (dd), such as yyyy-MM-dd HH:mm:ss")
	case f.endsWithZ():
		zone = time.UTC
	}
	return Reader{zone: zone, parse: f.parseStrictly}, nil
}

// ParseFunc reads a time.
type ParseFunc func(text string, c *Context) (time.Time, error)

// FlumePattern is for the date patterns of Flume's components. They read as a Reader does, but
// as Java does with compat, or if the pattern has no date.
func FlumePattern(pattern string, d Dialect, zone *time.Location, compat bool) (ParseFunc, error) {
	if r, err := NewPatternReader(pattern, d, zone); err == nil && !compat {
		return r.Read, nil
	}
	f, err := ParseDateFormat(pattern, d, zone)
	if err != nil {
		return nil, err
	}
	return func(text string, _ *Context) (time.Time, error) { return f.Parse(text) }, nil
}

func newStrictFormat(pattern string, d Dialect, zone *time.Location) (*DateFormat, error) {
	f, err := ParseDateFormat(pattern, d, zone)
	if err != nil {
		return nil, err
	}
	for i := range f.parts {
		switch p := &f.parts[i]; {
		case p.letter == 'S':
			p.fraction = true
		case p.letter == 'h' && !f.has("a"): // else noon would be midnight
			p.letter = 'H'
		}
	}
	return f, nil
}

func (f *DateFormat) has(letters string) bool {
	return slices.ContainsFunc(f.parts, func(p datePart) bool { return p.letter != 0 && strings.IndexByte(letters, p.letter) >= 0 })
}

// hasDate is true for a day, and for a whole month or year.
func (f *DateFormat) hasDate() bool {
	return f.has("D") || f.has("d") && f.has("ML") || f.has("yYx") && !f.has("dmw")
}

func (f *DateFormat) endsWithZ() bool {
	return len(f.parts) > 0 && f.parts[len(f.parts)-1].text == "Z"
}

func (f *DateFormat) parseStrictly(text string) (stamp, bool) {
	d, n, ok := f.parse(text)
	if !ok || !f.readRest(&d, text[n:]) {
		return stamp{}, false
	}
	if d.noYear = d.year < 0; d.noYear {
		d.year = leapYear
	}
	d.clock, ok = d.time(f, time.UTC)
	return d.stamp, ok
}

// readRest accepts after the pattern only a finer part of the time, and a zone, which counts.
func (f *DateFormat) readRest(d *date, rest string) bool {
	if rest == "" {
		return true
	}
	if !f.has("HhKk") {
		return rest[0] == ' ' || rest[0] == 'T'
	}
	if strings.ContainsAny(rest[:1], ":.,") {
		rest = strings.TrimLeft(rest, ":.,0123456789")
	}
	if rest = strings.TrimSpace(rest); rest == "" || d.hasOffset || d.zoneName != "" {
		return rest == "" || rest[0] == '[' || rest[0] == '(' // the zone's name after its offset
	}
	rest, ok := d.readZone(rest, 'z')
	return ok && rest == ""
}

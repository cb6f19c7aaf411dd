package interceptor

import (
	"slices"
	"strings"
	"time"
)

// strictDate is a SimpleDateFormat pattern that reads a time right or not at all. Java takes
// ".5" for 5 ms and 30 February for March, and ignores what follows the pattern, also an offset.
type strictDate struct{ *DateFormat }

func newStrictDate(pattern string, zone *time.Location) (strictDate, error) {
	f, err := ParseDateFormat(pattern, SimpleDate, zone)
	if err != nil {
		return strictDate{}, err
	}
	for i := range f.parts {
		switch p := &f.parts[i]; {
		case p.letter == 'S':
			p.fraction = true
		case p.letter == 'h' && !f.has("a"): // else noon would be midnight
			p.letter = 'H'
		case p.text == "Z" && i == len(f.parts)-1 && zone == time.Local:
			f.zone = time.UTC
		}
	}
	return strictDate{f}, nil
}

func (f *DateFormat) has(letters string) bool {
	return slices.ContainsFunc(f.parts, func(p datePart) bool { return p.letter != 0 && strings.IndexByte(letters, p.letter) >= 0 })
}

// Parse implements eventtime.Pattern.
func (f strictDate) Parse(text string) (time.Time, error) {
	d, n, ok := f.parse(text)
	if !ok || !f.readRest(&d, text[n:]) {
		return time.Time{}, ErrDate
	}
	if t, exact := d.time(f.DateFormat); exact {
		return t, nil
	}
	return time.Time{}, ErrDate
}

// readRest accepts after the pattern only a finer part of the time, and a zone, which counts.
func (f strictDate) readRest(d *date, rest string) bool {
	if rest == "" {
		return true
	}
	if !f.has("HhKk") {
		return rest[0] == ' ' || rest[0] == 'T'
	}
	if strings.ContainsAny(rest[:1], ":.,") {
		rest = strings.TrimLeft(rest, ":.,0123456789")
	}
	if rest = strings.TrimSpace(rest); rest == "" || d.zone != nil {
		return rest == "" || rest[0] == '[' || rest[0] == '(' // the zone's name after its offset
	}
	rest, ok := d.readZone(rest, 'z', SimpleDate)
	return ok && rest == ""
}

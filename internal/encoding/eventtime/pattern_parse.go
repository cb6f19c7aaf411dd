package eventtime

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// ErrDate is the error of Parse.
var ErrDate = errors.New("does not match the date pattern")

// Parse reads text as Java does, for --compat flume. Parts that the pattern has not are those of
// the first instant of 1970, or of 2000 where it has a month or day but no year
// (Joda).
func (f *DateFormat) Parse(text string) (time.Time, error) {
	d, n, ok := f.parse(text)
	var zone *time.Location
	if ok {
		zone, ok = d.javaZone(f)
	}
	if !ok || f.dialect == Joda && n != len(text) {
		return time.Time{}, fmt.Errorf("%q %w %s", text, ErrDate, f.pattern)
	}
	t, exact := d.time(f, zone)
	if !exact && f.dialect == Joda { // to SimpleDateFormat, 25:00 is 1:00 of the next day
		return time.Time{}, fmt.Errorf("%q %w %s: date or time is out of range", text, ErrDate, f.pattern)
	}
	return t, nil
}

// date collects what has been read; -1 is not there.
type date struct {
	year, month, day, yearDay int
	hour                      int // of the day
	half, hourOfHalf          int // half is 0 for AM, 1 for PM
	minute, seconds, nanos    int
	stamp
}

func (f *DateFormat) parse(text string) (d date, used int, ok bool) {
	d = date{year: -1, month: -1, day: -1, yearDay: -1, hour: -1}
	rest := text
	for i := range f.parts {
		p := &f.parts[i]
		if p.letter == 0 {
			if !strings.HasPrefix(rest, p.text) {
				return d, 0, false
			}
			rest = rest[len(p.text):]
			continue
		}
		if rest, ok = p.read(&d, rest, f.dialect); !ok {
			return d, 0, false
		}
	}
	return d, len(text) - len(rest), true
}

func (p *datePart) read(d *date, s string, dialect Dialect) (string, bool) {
	switch p.letter {
	case 'G':
		return readName(s, []string{"AD"}, new(int))
	case 'a':
		return readName(s, halves, &d.half)
	case 'E':
		return readName(s, weekdays, new(int))
	case 'M', 'L':
		if p.count >= 3 {
			rest, ok := readName(s, months, &d.month)
			d.month = d.month%12 + 1
			return rest, ok
		}
	case 'z', 'Z', 'X':
		return d.readZone(s, p.letter)
	case 'S':
		return p.readFraction(d, s, dialect)
	}
	most := 2
	switch p.letter {
	case 'y', 'Y', 'x', 'C':
		most = 9
	case 'D':
		most = 3
	}
	if p.joined {
		most = p.count
	} else if dialect == SimpleDate {
		most = 9
	}
	n, digits, rest := readNumber(s, most, dialect)
	if digits == 0 || dialect == Joda && !p.isHour(n) {
		return s, false
	}
	p.set(d, n, digits)
	return rest, true
}

// readNumber reads up to most characters. SimpleDateFormat takes blanks before a
// number, and counts them.
func readNumber(s string, most int, dialect Dialect) (n, digits int, rest string) {
	if dialect == SimpleDate {
		rest = strings.TrimLeft(s, " \t")
		most -= len(s) - len(rest)
		s = rest
	}
	for digits < len(s) && digits < most && '0' <= s[digits] && s[digits] <= '9' {
		n = n*10 + int(s[digits]-'0')
		digits++
	}
	return n, digits, s[digits:]
}

// isHour says whether Joda takes n for an hour; SimpleDateFormat counts on into
// the next day.
func (p *datePart) isHour(n int) bool {
	switch p.letter {
	case 'H':
		return n < 24
	case 'k':
		return 1 <= n && n <= 24
	case 'K':
		return n < 12
	case 'h':
		return 1 <= n && n <= 12
	}
	return true
}

func (p *datePart) set(d *date, n, digits int) {
	switch p.letter {
	case 'y', 'Y', 'x':
		if d.year = n; p.count <= 2 && digits == 2 {
			d.year = twoDigitYear(n)
		}
	case 'M', 'L':
		d.month = n
	case 'd':
		d.day = n
	case 'D':
		d.yearDay = n
	case 'H':
		d.hour = n
	case 'k':
		if d.hour = n; n == 24 {
			d.hour = 0
		}
	case 'K':
		d.hourOfHalf = n
	case 'h':
		if d.hourOfHalf = n; n == 12 {
			d.hourOfHalf = 0
		}
	case 'm':
		d.minute = n
	case 's':
		d.seconds = n
	}
}

// twoDigitYear is the year within 80 years back and 20 ahead of now.
func twoDigitYear(n int) int {
	now := time.Now().Year()
	year := now/100*100 + n
	switch {
	case year > now+20:
		return year - 100
	case year <= now-80:
		return year + 100
	}
	return year
}

// readFraction reads digits after the second: a fraction for Joda, a number of
// milliseconds for SimpleDateFormat. More than three are always a fraction: Java
// would add up to 12 days.
func (p *datePart) readFraction(d *date, s string, dialect Dialect) (string, bool) {
	most := 9
	if p.joined {
		most = p.count
	}
	n, digits, rest := readNumber(s, most, dialect)
	if dialect == SimpleDate && !p.fraction && digits <= 3 {
		d.nanos = n * 1e6
		return rest, digits > 0
	}
	d.nanos = n
	for range 9 - digits {
		d.nanos *= 10
	}
	return rest, digits > 0
}

var (
	halves   = []string{"AM", "PM"}
	weekdays = []string{"Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday",
		"Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"}
	months = []string{"January", "February", "March", "April", "May", "June", "July", "August", "September", "October", "November", "December",
		"Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"}
)

// readName reads the first of names that s begins with, in any case.
func readName(s string, names []string, which *int) (string, bool) {
	for i, name := range names {
		if len(s) >= len(name) && strings.EqualFold(s[:len(name)], name) {
			*which = i
			return s[len(name):], true
		}
	}
	return s, false
}

// american are short names that the zone database lacks or has for other zones. To
// Joda each is a place, with summer time or not by the date; to SimpleDateFormat an
// offset.
var american = map[string]struct {
	place string
	hours int
}{
	"EST": {"America/New_York", -5}, "EDT": {"America/New_York", -4},
	"CST": {"America/Chicago", -6}, "CDT": {"America/Chicago", -5},
	"MST": {"America/Denver", -7}, "MDT": {"America/Denver", -6},
	"PST": {"America/Los_Angeles", -8}, "PDT": {"America/Los_Angeles", -7},
}

// javaZone returns the zone in which Java reads d.
func (d *date) javaZone(f *DateFormat) (*time.Location, bool) {
	name := d.zoneName
	short, isShort := american[name]
	switch offset, isOffset := parseNamedOffset(name); {
	case d.hasOffset:
		return fixedZone(d.offset), true
	case name == "":
		return f.zone, true
	case isOffset:
		return fixedZone(offset), true
	case isShort && f.dialect == SimpleDate:
		return fixedZone(short.hours * hour), true
	case isShort:
		name = short.place
	}
	zone, err := time.LoadLocation(name)
	return zone, err == nil
}

// readZone reads Z, +hh, +hhmm, +hh:mm or the name of a zone.
func (d *date) readZone(s string, letter byte) (string, bool) {
	if s == "" {
		return s, false
	}
	if s[0] != '+' && s[0] != '-' {
		n := zoneNameLength(s)
		d.zoneName = s[:n]
		return s[n:], n > 0 && (letter != 'X' || d.zoneName == "UTC" || strings.EqualFold(d.zoneName, "Z"))
	}
	hours, rest, ok := twoDigits(s[1:])
	if !ok {
		return s, false
	}
	minutes, after, ok := twoDigits(strings.TrimPrefix(rest, ":"))
	if !ok {
		minutes, after = 0, rest
	}
	offset := hours*3600 + minutes*60
	if hours > 23 || minutes > 59 {
		return s, false
	}
	if s[0] == '-' {
		offset = -offset
	}
	d.hasOffset, d.offset = true, offset
	return after, true
}

func twoDigits(s string) (n int, rest string, ok bool) {
	if len(s) < 2 || s[0] < '0' || s[0] > '9' || s[1] < '0' || s[1] > '9' {
		return 0, s, false
	}
	return int(s[0]-'0')*10 + int(s[1]-'0'), s[2:], true
}

// time is the date and the time of day of d in zone, and whether all its parts are within their ranges.
func (d *date) time(f *DateFormat, zone *time.Location) (time.Time, bool) {
	year, month, day := d.year, d.month, d.day
	if year < 0 {
		if year = 1970; f.dialect == Joda && (month > 0 || day > 0) {
			year = 2000
		}
	}
	if d.yearDay >= 0 {
		month, day = 1, d.yearDay
	}
	if month < 0 {
		month = 1
	}
	if day < 0 {
		day = 1
	}
	hour := d.hour
	if hour < 0 {
		hour = 12*d.half + d.hourOfHalf
	}
	t := time.Date(year, time.Month(month), day, hour, d.minute, d.seconds, d.nanos, zone)
	exact := hour < 24 && d.minute < 60 && d.seconds < 60 && (f.dialect == Joda || d.month < 0 || int(t.Month()) == d.month) && month >= 1 && month <= 12 &&
		(d.yearDay >= 0 && d.yearDay <= 366 && t.Year() == year || d.yearDay < 0 && t.Day() == day && int(t.Month()) == month)
	return t, exact
}

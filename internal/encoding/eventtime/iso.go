package eventtime

import (
	"strconv"
	"strings"
	"time"
)

// parseISO reads 2006-01-02, optionally followed by T or a space, 15:04, seconds, a fraction and
// an offset. The time package would need a layout for each form, and allocates for most offsets.
func parseISO(s string) (stamp, bool) {
	if len(s) < 10 || s[4] != '-' || s[7] != '-' {
		return stamp{}, false
	}
	year, month, day := number(s[:4]), number(s[5:7]), number(s[8:10])
	var hour, minute, second, nanos, offset int
	if s = s[10:]; s != "" {
		if len(s) < 6 || s[0]|0x20 != 't' && s[0] != ' ' || s[3] != ':' {
			return stamp{}, false
		}
		hour, minute, s = number(s[1:3]), number(s[4:6]), s[6:]
	}
	if len(s) >= 3 && s[0] == ':' {
		if second, s = number(s[1:3]), s[3:]; len(s) > 1 && (s[0] == '.' || s[0] == ',') && s[1]-'0' <= 9 {
			n := 1 + leadingDigits(s[1:])
			nanos, s = nanosOf(s[1:n]), s[n:]
		}
	}
	hasOffset := s != ""
	if hasOffset {
		var ok bool
		if offset, ok = parseOffset(strings.TrimPrefix(s, " ")); !ok {
			return stamp{}, false
		}
	}
	if min(year, hour, minute, second) < 0 || month < 1 || month > 12 || day < 1 || hour > 23 || minute > 59 || second > 60 ||
		day > 28 && time.Date(year, time.Month(month), day, 0, 0, 0, 0, time.UTC).Day() != day {
		return stamp{}, false
	}
	clock := time.Date(year, time.Month(month), day, hour, minute, second, nanos, time.UTC)
	return stamp{clock: clock, hasOffset: hasOffset, offset: offset}, true
}

// parseOffset reads Z, +08, +0800 or +08:00 as seconds east of UTC.
func parseOffset(s string) (int, bool) {
	if s == "Z" || s == "z" {
		return 0, true
	}
	if len(s) < 3 || s[0] != '+' && s[0] != '-' {
		return 0, false
	}
	hours, minutes := number(s[1:3]), 0
	if len(s) > 3 {
		rest := strings.TrimPrefix(s[3:], ":")
		if len(rest) != 2 {
			return 0, false
		}
		minutes = number(rest)
	}
	seconds := hours*3600 + minutes*60
	if s[0] == '-' {
		seconds = -seconds
	}
	return seconds, min(hours, minutes) >= 0 && hours <= 23 && minutes <= 59
}

// number reads a few digits; it is -1 for anything else.
func number(s string) int {
	if !allDigits(s) {
		return -1
	}
	return int(digitsValue(s))
}

// expand rewrites a compact time of the years 1900 to 2099, such as 20260301, 20260301235000 or
// 20260301T235000Z, in the form that parseISO reads. Ten digits are seconds since the epoch.
func expand(s string) (string, bool) {
	if len(s) < 8 || s[:2] != "19" && s[:2] != "20" {
		return "", false
	}
	n, clock := leadingDigits(s), s[8:]
	switch {
	case n == 8 && clock == "":
		return s[:4] + "-" + s[4:6] + "-" + s[6:8], true
	case n == 8 && (clock[0]|0x20 == 't' || clock[0] == ' '):
		clock = clock[1:]
	case n != 12 && n != 14 && n != 17:
		return "", false
	}
	switch leadingDigits(clock) {
	case 4:
		clock = clock[:2] + ":" + clock[2:]
	case 6:
		clock = clock[:2] + ":" + clock[2:4] + ":" + clock[4:]
	case 9:
		clock = clock[:2] + ":" + clock[2:4] + ":" + clock[4:6] + "." + clock[6:]
	}
	return s[:4] + "-" + s[4:6] + "-" + s[6:8] + "T" + clock, true
}

// ISO reads a time in ISO 8601, extended or compact. zone is for one without an offset. The
// result is in UTC if the text has an offset, and else in zone.
func ISO(text string, zone *time.Location) (time.Time, bool) {
	s, ok := parseAnyISO(text)
	switch {
	case !ok:
		return time.Time{}, false
	case s.hasOffset:
		return s.clock.Add(-time.Duration(s.offset) * time.Second), true
	}
	first, _ := occurrences(s.clock, zone)
	return first, true
}

func parseAnyISO(text string) (stamp, bool) {
	if extended, ok := expand(text); ok {
		text = extended
	}
	return parseISO(text)
}

// WrongUnit reports whether a count of units since the epoch is far more likely something else:
// a time since September 2001 in a larger unit, which would lie in early 1970, or a compact time.
func WrongUnit(count int64, unit time.Duration) bool {
	for larger := unit * 1000; larger <= time.Second; larger *= 1000 {
		if seconds := count / int64(time.Second/larger); 1e9 <= seconds && seconds < 1e10 {
			return true
		}
	}
	for _, scale := range [...]int64{1, 1e4, 1e6, 1e9} { // a day, with minutes, with seconds, with milliseconds
		if day := count / scale; 1900_00_00 < day && day < 2100_00_00 {
			_, ok := ISO(strconv.FormatInt(count, 10), time.UTC)
			return ok
		}
	}
	return false
}

// Header reads a header that should hold milliseconds since the epoch. If it plainly holds
// something else, it is read as Recent does.
func Header(value []byte, zone *time.Location) (ms int64, ok bool) {
	ms, err := strconv.ParseInt(string(value), 10, 64)
	if err == nil && earliest*1000 <= ms && ms/1000 <= latest && !WrongUnit(ms, time.Millisecond) {
		return ms, true
	}
	t, err := Recent(zone).Read(string(value), nil)
	_, _, isCount := parseDecimal(string(value))
	return t.UnixMilli(), err == nil && (!isCount || t.Year() < 2200)
}

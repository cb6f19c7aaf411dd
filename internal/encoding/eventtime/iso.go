package eventtime

import (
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

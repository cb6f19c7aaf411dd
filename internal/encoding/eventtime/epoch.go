package eventtime

import (
	"math"
	"strconv"
	"strings"
	"time"
)

// parseEpoch reads a decimal number of units. Unit 0 is the largest one that gives a time before
// the year 5138, which is right for all times since March 1973.
func parseEpoch(text string, unit time.Duration) (time.Time, bool) {
	whole, billionths, ok := parseDecimal(text)
	if !ok || unit != 0 && WrongUnit(whole, unit) {
		return time.Time{}, false
	}
	if unit == 0 {
		unit = time.Second
		for n := max(whole, -whole); n >= 1e11 && unit > time.Nanosecond; n /= 1000 {
			unit /= 1000
		}
	}
	perSecond := int64(time.Second / unit)
	if seconds := whole / perSecond; earliest <= seconds && seconds <= latest {
		return time.Unix(seconds, whole%perSecond*int64(unit)+billionths/perSecond), true
	}
	return time.Time{}, false
}

// parseDecimal reads a number exactly: a float64 would turn 1700000000.123 into …122.
func parseDecimal(text string) (whole, billionths int64, ok bool) {
	if text != "" && len(text) <= 18 && allDigits(text) {
		return digitsValue(text), 0, true
	}
	text, negative := strings.CutPrefix(text, "-")
	shift := 0
	if e := strings.IndexAny(text, "eE"); e >= 0 { // as Java prints a large double
		var err error
		if shift, err = strconv.Atoi(text[e+1:]); err != nil || shift < 0 || shift > 18 {
			return 0, 0, false
		}
		text = text[:e]
	}
	integer, fraction, _ := strings.Cut(text, ".")
	if integer == "" || !allDigits(integer) || !allDigits(fraction) {
		return 0, 0, false
	}
	for i := range len(integer) + shift {
		d := int64(0)
		if i < len(integer) {
			d = int64(integer[i] - '0')
		} else if fraction != "" {
			d, fraction = int64(fraction[0]-'0'), fraction[1:]
		}
		if whole > (math.MaxInt64-d)/10 {
			return 0, 0, false
		}
		whole = whole*10 + d
	}
	if billionths = int64(nanosOf(fraction)); negative {
		return -whole, -billionths, true
	}
	return whole, billionths, true
}

func digitsValue(digits string) (n int64) {
	for i := range len(digits) {
		n = n*10 + int64(digits[i]-'0')
	}
	return n
}

// nanosOf reads the digits after a decimal point.
func nanosOf(digits string) (n int) {
	for i := range 9 {
		if n *= 10; i < len(digits) {
			n += int(digits[i] - '0')
		}
	}
	return n
}

func allDigits(s string) bool { return leadingDigits(s) == len(s) }

func leadingDigits(s string) (n int) {
	for n < len(s) && s[n]-'0' <= 9 {
		n++
	}
	return n
}

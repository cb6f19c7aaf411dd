// Package eventtime reads and writes the forms that a time has in events.
package eventtime

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

// Pattern is a compiled Java date pattern.
type Pattern interface {
	Parse(text string) (time.Time, error)
	Append(dst []byte, t time.Time) []byte
}

// Compiler compiles a Java date pattern for times in zone.
type Compiler func(pattern string, zone *time.Location) (Pattern, error)

// Format is a unit since the epoch, ISO 8601, either of them (auto), or a Java date pattern.
type Format struct {
	unit    time.Duration
	auto    bool
	pattern Pattern
	zone    *time.Location
}

var units = map[string]time.Duration{"seconds": time.Second, "millis": time.Millisecond, "micros": time.Microsecond, "nanos": time.Nanosecond}

// New returns the format called name. zone is for times without an offset.
func New(name string, zone *time.Location, compile Compiler) (Format, error) {
	word := strings.ToLower(name)
	f := Format{unit: units[word], auto: word == "auto", zone: zone}
	if f.unit != 0 || f.auto || word == "iso8601" {
		return f, nil
	}
	var err error
	if f.pattern, err = compile(name, zone); err != nil {
		return f, fmt.Errorf("%w; or use seconds, millis, micros, nanos or iso8601", err)
	}
	return f, nil
}

// Zone returns the zone called name: a name such as Asia/Shanghai, or an offset such as +08:00
// or GMT+8. The empty name is the local zone.
func Zone(name string) (*time.Location, error) {
	if name == "" {
		return time.Local, nil
	}
	offset := strings.TrimPrefix(strings.TrimPrefix(name, "GMT"), "UTC")
	if len(offset) == 2 || len(offset) > 2 && offset[2] == ':' {
		offset = offset[:1] + "0" + offset[1:]
	}
	if seconds, ok := parseOffset(offset); ok {
		return time.FixedZone(name, seconds), nil
	}
	zone, err := time.LoadLocation(name)
	if err != nil {
		return nil, fmt.Errorf("unknown time zone %q; write it like Asia/Shanghai, UTC or +08:00", name)
	}
	return zone, nil
}

// The times that Parse accepts, in seconds since the epoch: the years 1 to 9999.
const earliest, latest = -62135596800, 253402300799

// Parse reads text, and does not keep it.
func (f *Format) Parse(text string) (t time.Time, ok bool) {
	switch {
	case f.pattern != nil:
		var err error
		t, err = f.pattern.Parse(text)
		ok = err == nil
	case f.unit != 0:
		t, ok = parseEpoch(text, f.unit)
	default:
		if extended, compact := expand(text); compact {
			t, ok = parseISO(extended, f.zone)
		} else if t, ok = parseISO(text, f.zone); !ok && f.auto {
			t, ok = parseEpoch(text, 0)
			ok = ok && t.Unix() < 1e10 // after 2286: not a count at all
		}
	}
	return t, ok && earliest <= t.Unix() && t.Unix() <= latest
}

// Append writes t to dst; auto writes milliseconds. It is false for a time that does not fit
// into 64 bits of nanoseconds.
func (f *Format) Append(dst []byte, t time.Time) ([]byte, bool) {
	switch {
	case f.pattern != nil:
		return f.pattern.Append(dst, t), true
	case f.unit == time.Second:
		return strconv.AppendInt(dst, t.Unix(), 10), true
	case f.unit == time.Millisecond || f.auto:
		return strconv.AppendInt(dst, t.UnixMilli(), 10), true
	case f.unit == time.Microsecond:
		return strconv.AppendInt(dst, t.UnixMicro(), 10), true
	case f.unit == time.Nanosecond:
		return strconv.AppendInt(dst, t.UnixNano(), 10), time.Unix(0, t.UnixNano()).Equal(t)
	}
	return t.In(f.zone).AppendFormat(dst, "2006-01-02T15:04:05.000Z07:00"), true
}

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

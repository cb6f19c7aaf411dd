package lineparse

import (
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/encoding/eventtime"
)

// readSpelled reads the times whose order of day and month is beyond doubt, since they begin with
// the year or name the month:
//
//	05/Mar/2024:10:00:00 +0100       Mar  5 10:00:00            2024/03/05 10:00:00
//	Tue, 05 Mar 2024 10:00:00 GMT    Mar 5, 2024 10:00:00 AM    Tue Mar 05 10:00:00.123456 2024
//
// A time without an offset is returned in eventtime.Wall, and one without a year in leapYear.
// The time package would need an attempt for each layout, and allocates when one fails.
func readSpelled(text string, zone *time.Location) (t time.Time, noYear, ok bool) {
	d := spelled{rest: text, year: -1}
	if !d.readDate() || !d.readClock() || !d.readTail() {
		return t, false, false
	}
	if noYear = d.year < 0; noYear {
		d.year = leapYear
	}
	if d.day > 28 && time.Date(d.year, time.Month(d.month), d.day, 0, 0, 0, 0, time.UTC).Day() != d.day {
		return t, false, false
	}
	in := eventtime.Wall
	if d.hasOffset {
		in = time.UTC
	}
	t = time.Date(d.year, time.Month(d.month), d.day, d.hour, d.minute, d.second-d.offset, d.nanos, in)
	if d.hasOffset || d.zoneName == "" {
		return t, noYear, true
	}
	// A name such as CST or IST has several meanings, so only those of the stated zone count.
	for _, shift := range [...]time.Duration{0, -24 * time.Hour, 24 * time.Hour} {
		if name, offset := t.Add(shift).In(zone).Zone(); name == d.zoneName {
			return time.Date(d.year, time.Month(d.month), d.day, d.hour, d.minute, d.second-offset, d.nanos, time.UTC), noYear, true
		}
	}
	return t, false, false
}

// spelled is a time while it is read.
type spelled struct {
	rest                        string
	year, month, day            int
	hour, minute, second, nanos int
	hasOffset                   bool
	offset                      int // seconds east
	zoneName                    string
}

func (d *spelled) readDate() bool {
	word := d.word()
	if isWeekday(word) {
		d.skip(", ")
		word = d.word()
	}
	switch {
	case word != "":
		d.month = monthNamed(word)
		d.skip(" ")
		d.day = d.number(1, 2)
	case leadingDigits(d.rest) == 4:
		d.year = d.number(4, 4)
		d.skip("/-.")
		d.month = d.number(1, 2)
		d.skip("/-.")
		d.day = d.number(1, 2)
	default:
		d.day = d.number(1, 2)
		d.skip("/- ")
		d.month = monthNamed(d.word())
	}
	if d.skip("/-, "); d.year < 0 {
		d.year = d.number(4, 4)
	}
	d.skip(":-T, ")
	return 1 <= d.month && d.month <= 12 && 1 <= d.day && d.day <= 31
}

func (d *spelled) readClock() bool {
	d.hour = d.number(1, 2)
	if !d.take(":") {
		return false
	}
	d.minute = d.number(2, 2)
	if d.take(":") {
		d.second = d.number(2, 2)
		if d.take(".,") {
			n := leadingDigits(d.rest)
			for i := range 9 {
				if d.nanos *= 10; i < n {
					d.nanos += int(d.rest[i] - '0')
				}
			}
			d.rest = d.rest[n:]
		}
	}
	return min(d.hour, d.minute, d.second) >= 0 && d.hour <= 23 && d.minute <= 59 && d.second <= 60
}

// readTail reads AM or PM, the zone and the year, as far as they follow the clock.
func (d *spelled) readTail() bool {
	for d.skip(" "); d.rest != ""; d.skip(" ") {
		switch word := d.word(); {
		case strings.EqualFold(word, "AM") || strings.EqualFold(word, "PM"):
			if d.hour < 1 || d.hour > 12 {
				return false
			}
			if d.hour %= 12; word[0]|0x20 == 'p' {
				d.hour += 12
			}
		case word == "Z" || word == "UTC" || word == "GMT":
			d.hasOffset = true
		case word != "":
			d.zoneName = word
		case d.rest[0] == '+' || d.rest[0] == '-':
			if !d.readOffset() {
				return false
			}
		case d.year < 0 && leadingDigits(d.rest) == 4:
			d.year = d.number(4, 4)
		default:
			return false
		}
	}
	return true
}

func (d *spelled) readOffset() bool {
	west := d.rest[0] == '-'
	d.rest = d.rest[1:]
	hours, minutes := 0, 0
	if both := d.number(4, 4); both >= 0 {
		hours, minutes = both/100, both%100
	} else if hours = d.number(1, 2); d.take(":") {
		minutes = d.number(2, 2)
	}
	d.hasOffset, d.offset = true, hours*3600+minutes*60
	if west {
		d.offset = -d.offset
	}
	return min(hours, minutes) >= 0 && hours <= 23 && minutes <= 59
}

// number reads all digits that follow. It reads none, and is -1, if there are too few or too many.
func (d *spelled) number(least, most int) (value int) {
	n := leadingDigits(d.rest)
	if n < least || n > most {
		return -1
	}
	for i := range n {
		value = value*10 + int(d.rest[i]-'0')
	}
	d.rest = d.rest[n:]
	return value
}

func (d *spelled) word() string {
	n := 0
	for n < len(d.rest) && isLetter(d.rest[n]) {
		n++
	}
	word := d.rest[:n]
	d.rest = d.rest[n:]
	return word
}

func isLetter(c byte) bool { return (c|0x20)-'a' < 26 }

// take reads one byte, if it is in set.
func (d *spelled) take(set string) bool {
	for i := range len(set) {
		if d.rest != "" && d.rest[0] == set[i] {
			d.rest = d.rest[1:]
			return true
		}
	}
	return false
}

func (d *spelled) skip(set string) {
	for more := true; more; {
		more = d.take(set)
	}
}

// monthNamed is 0 for a word that is no month.
func monthNamed(word string) int {
	for m := time.January; m <= time.December; m++ {
		if abbreviates(word, m.String()) {
			return int(m)
		}
	}
	return 0
}

func isWeekday(word string) bool {
	for day := time.Sunday; word != "" && day <= time.Saturday; day++ {
		if abbreviates(word, day.String()) {
			return true
		}
	}
	return false
}

func abbreviates(word, name string) bool {
	return 3 <= len(word) && len(word) <= len(name) && word[0]|0x20 == name[0]|0x20 && strings.EqualFold(word, name[:len(word)])
}

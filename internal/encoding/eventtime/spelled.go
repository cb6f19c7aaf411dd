package eventtime

import (
	"strings"
	"time"
)

// parseSpelled reads the times whose order of day and month is beyond doubt, since they begin with
// the year or name the month:
//
//	05/Mar/2024:10:00:00 +0100       Mar  5 10:00:00            2024/03/05 10:00:00
//	Tue, 05 Mar 2024 10:00:00 GMT    Mar 5, 2024 10:00:00 AM    Tue Mar 05 10:00:00.123456 2024
//
// The time package would need an attempt for each layout, and allocates when one fails.
func parseSpelled(text string) (stamp, bool) {
	d := spelled{rest: text, year: -1}
	if !d.readDate() {
		return stamp{}, false
	}
	if dateOnly := d.rest == "" && d.year >= 0; !dateOnly && (!d.readClock() || !d.readTail()) {
		return stamp{}, false
	}
	if d.noYear = d.year < 0; d.noYear {
		d.year = leapYear
	}
	if d.day > 28 && time.Date(d.year, time.Month(d.month), d.day, 0, 0, 0, 0, time.UTC).Day() != d.day {
		return stamp{}, false
	}
	d.clock = time.Date(d.year, time.Month(d.month), d.day, d.hour, d.minute, d.second, d.nanos, time.UTC)
	return d.stamp, true
}

// spelled is a time while it is read.
type spelled struct {
	rest                        string
	year, month, day            int
	hour, minute, second, nanos int
	stamp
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
	if d.year < 0 && leadingDigits(d.rest) == 2 && strings.HasPrefix(d.rest[2:], " ") { // as in RFC 822
		d.year = twoDigitYear(d.number(2, 2))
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
			d.nanos, d.rest = nanosOf(d.rest[:n]), d.rest[n:]
		}
	}
	return min(d.hour, d.minute, d.second) >= 0 && d.hour <= 23 && d.minute <= 59 && d.second <= 60
}

// readTail reads AM or PM, the zone and the year, as far as they follow the clock.
func (d *spelled) readTail() bool {
	for d.skip(" "); d.rest != ""; d.skip(" ") {
		word := d.rest[:zoneNameLength(d.rest)]
		d.rest = d.rest[len(word):]
		switch {
		case strings.EqualFold(word, "AM") || strings.EqualFold(word, "PM"):
			if d.hour < 1 || d.hour > 12 {
				return false
			}
			if d.hour %= 12; word[0]|0x20 == 'p' {
				d.hour += 12
			}
		case word != "":
			if d.zoneName != "" {
				return false
			}
			d.zoneName = word
		case d.rest[0] == '[' || d.rest[0] == '(': // the zone's name after its offset
			return d.hasOffset || d.zoneName != ""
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

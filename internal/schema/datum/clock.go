package datum

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/encoding/eventtime"
)

// Day is the unit of a date.
const Day = 24 * time.Hour

// Family is what a time means. Its value is the layout of its text.
type Family string

// The families.
const (
	Date      Family = time.DateOnly
	TimeOfDay Family = time.TimeOnly
	Local     Family = "2006-01-02T15:04:05.999999999"
	Instant   Family = time.RFC3339Nano
)

// Clock is a logical type of Avro that counts units of time.
type Clock struct {
	Name   string
	Kind   Kind
	Unit   time.Duration
	Family Family
}

var clocks = []*Clock{
	{"date", Int, Day, Date},
	{"time-millis", Int, time.Millisecond, TimeOfDay},
	{"time-micros", Long, time.Microsecond, TimeOfDay},
	{"timestamp-millis", Long, time.Millisecond, Instant},
	{"timestamp-micros", Long, time.Microsecond, Instant},
	{"timestamp-nanos", Long, time.Nanosecond, Instant},
	{"local-timestamp-millis", Long, time.Millisecond, Local},
	{"local-timestamp-micros", Long, time.Microsecond, Local},
	{"local-timestamp-nanos", Long, time.Nanosecond, Local},
}

// ClockNamed returns a logical type, or nil.
func ClockNamed(name string) *Clock {
	for _, c := range clocks {
		if c.Name == name {
			return c
		}
	}
	return nil
}

// In returns the logical type of c's family that counts unit, or nil.
func (c *Clock) In(unit time.Duration) *Clock {
	for _, other := range clocks {
		if other.Family == c.Family && other.Unit == unit {
			return other
		}
	}
	return nil
}

// The lowest counts that stand for "infinity": those of PostgreSQL's driver and of Debezium.
const infiniteTimestamp, infiniteDate = 9223372036825200000, 2146033979

// Infinite returns 1 or -1 if count is how a database says "infinity" or "-infinity", and else 0.
func (c *Clock) Infinite(count int64) int64 {
	from := int64(infiniteTimestamp)
	if c.Family == Date {
		from = infiniteDate
	}
	switch {
	case c.Family == TimeOfDay:
	case count >= from:
		return 1
	case count <= -from:
		return -1
	}
	return 0
}

// Infinity is the count that DuckDB reads as "infinity". Its negative is "-infinity".
func (c *Clock) Infinity() int64 {
	if c.Kind == Int {
		return math.MaxInt32
	}
	return math.MaxInt64
}

// moment is a time since 1970, or since midnight.
type moment struct {
	seconds, nanos int64 // 0 <= nanos < 1e9
	infinite       int64 // see Clock.Infinite
}

const daySeconds = int64(Day / time.Second)

func (c *Clock) moment(count int64) moment {
	if sign := c.Infinite(count); sign != 0 {
		return moment{infinite: sign}
	}
	if c.Unit == Day {
		return moment{seconds: count * daySeconds}
	}
	perSecond := int64(time.Second / c.Unit)
	return momentOf(time.Unix(count/perSecond, count%perSecond*int64(c.Unit)))
}

func momentOf(t time.Time) moment { return moment{seconds: t.Unix(), nanos: int64(t.Nanosecond())} }

// count rounds m down to c's unit.
func (c *Clock) count(m moment) (int64, Fit) {
	if m.infinite != 0 {
		return m.infinite * c.Infinity(), Exact
	}
	count := m.seconds / daySeconds
	if c.Unit != Day {
		count = m.seconds*int64(time.Second/c.Unit) + m.nanos/int64(c.Unit)
	}
	switch back := c.moment(count); {
	case back.seconds != m.seconds: // it has overflowed
		return 0, NoFit
	case back.nanos != m.nanos:
		return count, Rounded
	}
	return count, Exact
}

// noZone marks a time whose text has no offset.
var noZone = time.FixedZone("none", 0)

// read takes an offset where the type is an instant, and nowhere else.
func (c *Clock) read(text string) (moment, bool) {
	switch {
	case c.Family == TimeOfDay:
		t, err := time.Parse(time.TimeOnly, text)
		return momentOf(t.AddDate(1970, 0, 0)), err == nil
	case strings.EqualFold(text, "infinity"):
		return moment{infinite: 1}, true
	case strings.EqualFold(text, "-infinity"):
		return moment{infinite: -1}, true
	}
	text, years := withPlainYear(text)
	t, ok := eventtime.ISO(text, noZone)
	if years != 0 {
		t = t.AddDate(years, 0, 0)
	}
	return momentOf(t), ok && (t.Location() != noZone) == (c.Family == Instant) && (len(text) <= len(Date)) == (c.Family == Date)
}

// withPlainYear replaces a year with a sign, such as +12000, by one that has the same calendar.
func withPlainYear(text string) (_ string, difference int) {
	if text == "" || text[0] != '+' && text[0] != '-' {
		return text, 0
	}
	end := 1 + strings.IndexByte(text[1:], '-')
	year, err := strconv.Atoi(text[:end])
	if err != nil || end > len("+999999") {
		return text, 0
	}
	plain := 2000 + year%400
	return strconv.Itoa(plain) + text[end:], year - plain
}

// parse returns the count of units that text stands for.
func (c *Clock) parse(text []byte) (int64, Fit, error) {
	m, ok := c.read(string(text))
	if !ok {
		example := time.Date(2026, 1, 31, 23, 59, 59, 0, time.UTC).Format(string(c.Family))
		return 0, NoFit, fmt.Errorf("want a number or a time such as %q, got %s", example, Quote(text))
	}
	count, fit := c.count(m)
	if fit == NoFit {
		return 0, fit, fmt.Errorf("%s is outside the years that %s can hold", Quote(text), c.Name)
	}
	return count, fit, nil
}

// The years 1 to 9999, in seconds since 1970.
const firstSecond, lastSecond = -62135596800, 253402300799

// inRange reports whether count is a time of day, or a time in the years 1 to 9999.
func (c *Clock) inRange(count int64) bool {
	if c.Family == TimeOfDay {
		return 0 <= count && count <= int64(Day/c.Unit)
	}
	m := c.moment(count)
	return m.infinite == 0 && firstSecond <= m.seconds && m.seconds <= lastSecond
}

// The first and the last microsecond that DuckDB reads, in 290309 BC and 294247.
const firstMicros, lastMicros = -9223372022400000000, math.MaxInt64 - 1

// IsReadable reports whether readers take count in a column of Parquet's types for times.
func (c *Clock) IsReadable(count int64) bool {
	switch {
	case c.Family == TimeOfDay:
		return c.inRange(count)
	case c.Unit == Day, c.Unit == time.Nanosecond, c.Infinite(count) != 0:
		return true
	}
	micros := c.Unit.Microseconds() // in which readers count
	return firstMicros/micros <= count && count <= lastMicros/micros
}

// checkUnit refuses a count that was most likely meant in another unit.
func (c *Clock) checkUnit(count int64) error {
	const slack = 3 * daySeconds // for those years' ends in any zone, and in the Julian calendar
	switch m := c.moment(count); {
	case c.Family == TimeOfDay, m.infinite != 0:
	case m.seconds < firstSecond-slack, m.seconds > lastSecond+slack:
		return fmt.Errorf("%d is outside the years 1 to 9999: check its unit", count)
	case m.seconds < firstSecond+slack, m.seconds > lastSecond-slack: // "never" and "for ever"
	case c.Family != Date && eventtime.WrongUnit(count, c.Unit):
		return fmt.Errorf("%d does not look like a count of %v since 1970: check its unit, or write the time as a string", count, c.Unit)
	}
	return nil
}

// moment returns a value whose type has a Clock.
func (v Value) moment() (m moment, ok bool) {
	switch v.Type.Kind {
	case String:
		return v.Type.Clock.read(string(v.bytes()))
	case Record:
		m.seconds, v.Data = CutLong(v.Data)
		m.nanos, _ = CutLong(v.Data)
		return m, 0 <= m.nanos && m.nanos < int64(time.Second)
	}
	return v.Type.Clock.moment(v.long()), true
}

// appendTime prints a count as text, if ISO 8601 can say it.
func (v Value) appendTime(dst []byte) ([]byte, bool) {
	family := v.Type.Clock.Family
	m, ok := v.moment()
	if !ok || family == TimeOfDay || v.Type.Kind == String || m.infinite != 0 || m.seconds < firstSecond || m.seconds > lastSecond {
		return dst, false
	}
	layout := string(family)
	if v.Type.Kind == Record && m.nanos != 0 { // Protobuf's mapping has 3, 6 or 9 digits
		fraction := ".000000000"
		for n := m.nanos; n%1000 == 0; n /= 1000 {
			fraction = fraction[:len(fraction)-3]
		}
		layout = "2006-01-02T15:04:05" + fraction + "Z"
	}
	return append(time.Unix(m.seconds, m.nanos).UTC().AppendFormat(append(dst, '"'), layout), '"'), true
}

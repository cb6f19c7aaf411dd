package eventtime

import (
	"hash/maphash"
	"time"

	"github.com/sluicehq/sluice/persistence/record"
)

const (
	// disorderMax is how far a line's time may lie before that of the previous line, or after
	// now, without meaning that the clocks were set back.
	disorderMax = 5 * time.Minute
	// historyMax bounds the times that a Context remembers. It forgets all when it is full.
	historyMax = 10_000
)

// originHeaders tell apart the files and senders whose events share a batch.
var originHeaders = [...]string{"host", "file"}

// Context is what completes a time without a year or an offset. A nil Context knows only the
// present. It is not safe for concurrent use.
type Context struct {
	// Now is when the event was read. Nil is time.Now.
	Now func() time.Time

	batch *record.Slab // nil before Begin
	index int
	reads uint64 // of times without an offset, in this event
	// previous has Unix seconds, by the origin and by the number of the read within an event.
	previous map[[2]uint64]int64
}

// Begin says that the next reads are of event i. Each is then compared with the same read of the
// previous event from that file or sender.
func (c *Context) Begin(batch *record.Slab, i int) {
	c.batch, c.index, c.reads = batch, i, 0
}

func (c *Context) now() time.Time {
	if c == nil || c.Now == nil {
		return time.Now()
	}
	return c.Now()
}

// InZone returns the instant at which the clocks of zone show clock, which is given in UTC, for
// an event that arrives at now.
func InZone(clock time.Time, zone *time.Location, now time.Time) time.Time {
	first, second := occurrences(clock, zone)
	return choose(first, second, time.Time{}, now)
}

func (c *Context) inZone(clock time.Time, zone *time.Location) time.Time {
	t, second := occurrences(clock, zone)
	repeated := !second.Equal(t)
	if c == nil || c.batch == nil || zone == time.UTC {
		if repeated {
			return choose(t, second, time.Time{}, c.now())
		}
		return t
	}
	key := c.nextKey()
	if repeated {
		var previous time.Time
		if seconds, known := c.previous[key]; known {
			previous = time.Unix(seconds, 0)
		}
		t = choose(t, second, previous, c.now())
	}
	if c.previous == nil || len(c.previous) >= historyMax {
		c.previous = map[[2]uint64]int64{}
	}
	c.previous[key] = t.Unix()
	return t
}

var seed = maphash.MakeSeed()

func (c *Context) nextKey() [2]uint64 {
	origin := maphash.String(seed, c.batch.Origin())
	for _, name := range originHeaders {
		if value, ok := c.batch.Header(c.index, name); ok {
			origin = 31*origin + maphash.Bytes(seed, value)
		}
	}
	c.reads++
	return [2]uint64{origin, c.reads}
}

// occurrences returns the instants at which the clocks of zone show clock. They differ only in an
// hour that is repeated. One that is skipped takes the offset before the change, as in java.time.
// time.Date chooses differently east and west of Greenwich.
func occurrences(clock time.Time, zone *time.Location) (first, second time.Time) {
	clock = clock.In(zone)
	before := offsetOf(clock.Add(-24 * time.Hour))
	after := offsetOf(clock.Add(24 * time.Hour))
	early, late := clock.Add(-before), clock.Add(-after)
	switch {
	case before == after || offsetOf(late) != after:
		return early, early
	case offsetOf(early) != before:
		return late, late
	}
	return early, late
}

func offsetOf(t time.Time) time.Duration {
	_, seconds := t.Zone()
	return time.Duration(seconds) * time.Second
}

// choose returns the occurrence of a repeated time that an event means. previous is the time of
// the event before it, or zero.
func choose(first, second, previous, now time.Time) time.Time {
	shift := second.Sub(first)
	age := now.Sub(second)
	switch {
	case -shift-disorderMax <= age && age < -disorderMax: // the second has yet to come
		return first
	case previous.Sub(first) > disorderMax && previous.Sub(second) <= shift: // the first would go back in time
		return second
	case previous.IsZero() && 0 <= age && age < shift: // after a restart, a short downtime is likelier
		return second
	case first.Sub(previous) > disorderMax && age.Abs() <= disorderMax: // a quiet log that is read as it is written
		return second
	}
	return first
}

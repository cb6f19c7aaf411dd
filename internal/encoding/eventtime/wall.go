package eventtime

import "time"

// Wall is a zone to parse in, so that a time without an offset can be told from one with an
// offset. No real zone is one second off UTC.
var Wall = time.FixedZone("", wallOffset)

const wallOffset = 1

// InZone returns the instant at which the clocks of zone show t, if t is in Wall, and else t.
//
// A time that a change of offset skips or repeats takes the offset before the change, as in
// java.time. time.Date chooses differently east and west of Greenwich.
func InZone(t time.Time, zone *time.Location) time.Time {
	if t.Location() != Wall {
		return t
	}
	clock := t.Add(wallOffset * time.Second).In(zone)
	before := offsetOf(clock.Add(-24 * time.Hour))
	early := clock.Add(-before)
	after := offsetOf(early)
	if late := clock.Add(-after); after != before && offsetOf(late) == after {
		return late
	}
	return early
}

func offsetOf(t time.Time) time.Duration {
	_, seconds := t.Zone()
	return time.Duration(seconds) * time.Second
}

package partitionlog

import (
	"slices"
	"sort"
	"time"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// A batch whose timestamps have expired stays until it has been stored for retention.ms, or until
// Kafka would have deleted its segment. The Index tracks both.

// Aging are the settings that this takes. With the zero value an Index tracks no segments.
type Aging struct {
	Retention    time.Duration // retention.ms; Unlimited
	SegmentBytes int64         // segment.bytes
	SegmentAge   time.Duration // segment.ms; Unlimited
	// CheckEvery (log.retention.check.interval.ms) is how long Kafka may take to notice a batch.
	CheckEvery time.Duration
	// Tiered asks for the times that RetainLocal and ArrivedAt need, whatever the Retention.
	Tiered bool
}

// linesPerRetention is how many lines the passing of time adds to an index, at most.
const linesPerRetention = 64

// Precision is how exactly an Index knows when a batch was stored; Unlimited.
func (a Aging) Precision() time.Duration {
	if a.Retention < 0 || a == (Aging{}) {
		return Unlimited
	}
	return max(a.Retention/linesPerRetention, time.Second)
}

// SetAging applies a from now on. logStart includes tiered records, unlike the start of the index.
func (x *Index) SetAging(a Aging, logStart record.Offset) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.aging = a
	x.segments.trim(logStart)
}

// lineAged says that the last line began too long ago to take another batch.
func (x *Index) lineAged(now int64) bool {
	precision, age := x.aging.Precision(), now-x.lineBegan
	return precision >= 0 && age >= precision.Milliseconds() || x.aging.Tiered && age >= x.tieredPrecisionMs(now)
}

// tieredPrecisionMs grows with the age of the local log, so that a year adds fewer than 1,000 lines.
func (x *Index) tieredPrecisionMs(now int64) int64 {
	return max((now-x.lines[0].added)/linesPerRetention, time.Second.Milliseconds())
}

// ArrivedAt estimates when a tiered partition got the batch at an offset, in ms since the epoch: at its
// timestamp, as far as the index allows that. It reads one entry, and returns 0 if the index ends before it.
func (x *Index) ArrivedAt(l Reader, o record.Offset) int64 {
	earliest, latest := x.arrivalBounds(o)
	at := latest
	_ = l.Entries(o, func(e persistence.Entry) bool { // other reads report the error
		if e.MaxTime >= 0 {
			at = min(max(e.MaxTime, earliest), latest)
		}
		return false
	})
	return at
}

func (x *Index) arrivalBounds(o record.Offset) (earliest, latest int64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	i := sort.Search(len(x.lines), func(i int) bool { return x.lines[i].next > o })
	if i == len(x.lines) {
		return 0, 0
	}
	latest = x.lines[i].added
	if x.replayed.from <= o && o < x.replayed.to {
		return x.replayed.after, latest
	}
	return latest - x.tieredPrecisionMs(latest), latest
}

// replay describes the batches in [from, to), which a start has read from the log. Their lines
// have the time of that start; they arrived at any time after that of the line before.
type replay struct {
	from, to record.Offset
	after    int64
}

// ExpectReplay says that the batches from Next up to an offset were stored before this start.
func (x *Index) ExpectReplay(to record.Offset) {
	from := x.Next()
	after := x.StoredAt(from - 1)
	x.mu.Lock()
	defer x.mu.Unlock()
	x.replayed = replay{from, to, after}
}

// StoredAt is a time, in ms since the epoch, at which the batch at an offset was stored here; 0 if
// the index ends before it.
func (x *Index) StoredAt(o record.Offset) int64 {
	x.mu.Lock()
	defer x.mu.Unlock()
	i := sort.Search(len(x.lines), func(i int) bool { return x.lines[i].next > o })
	if i == len(x.lines) {
		return 0
	}
	return x.lines[i].added
}

// ExpirableTo is the offset below which batches may go once their timestamps have expired.
// It does not read.
func (x *Index) ExpirableTo(now int64) record.Offset {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.aging.Retention < 0 {
		return 0
	}
	expired, checked := now-x.aging.Retention.Milliseconds(), now-x.aging.CheckEvery.Milliseconds()
	to := x.storedBefore(expired)
	for _, s := range x.segments.list {
		if s.maxTime >= expired {
			break
		}
		if s.added > checked {
			return max(to, min(s.next, x.storedBefore(checked)))
		}
		to = max(to, s.next)
	}
	return to
}

// storedBefore is the offset below which all batches were stored before a time.
func (x *Index) storedBefore(at int64) (to record.Offset) {
	for _, l := range x.lines {
		if l.added >= at {
			break
		}
		to = l.next
	}
	return to
}

// ExpiredSegmentsTo is an offset below which Kafka would have deleted all batches by their age,
// wherever its segments of at most segmentBytes end. It does not read.
func (x *Index) ExpiredSegmentsTo(r Retention, segmentBytes, now int64) record.Offset {
	x.mu.Lock()
	defer x.mu.Unlock()
	kept := slices.IndexFunc(x.lines, func(l line) bool { return !r.expired(l.maxTime, l.added, now) })
	if kept < 0 {
		kept = len(x.lines)
		segmentBytes = 0
	}
	for _, l := range slices.Backward(x.lines[:kept]) {
		if segmentBytes <= 0 {
			return l.next
		}
		segmentBytes -= l.bytes
	}
	return 0
}

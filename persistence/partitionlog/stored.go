package partitionlog

import (
	"slices"
	"sort"
	"time"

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
	precision := x.aging.Precision()
	return precision >= 0 && now-x.lineBegan >= precision.Milliseconds()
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

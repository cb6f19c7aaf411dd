package retention

import (
	"math"
	"time"

	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// Kafka deletes and compacts by whole segments, and does not tell where they end. So the records
// that a link has copied stay for as long as any division into segments would keep them.

// Copied describes the records that a promoted topic has from its source. It comes with the
// metadata, so it holds for every replica, and after a restart.
type Copied struct {
	Promoted time.Time
	Ends     []int64 // by partition
	// Retention is the source's. A limit that is lower here applies at once.
	Retention partitionlog.Retention
}

// Hold decides what a partition keeps beyond its configs, at one moment. It does no I/O.
// With a nil Copied it keeps nothing.
type Hold struct {
	*Copied
	Config Config
	Index  *partitionlog.Index
	End    record.Offset // of the copied records
	Now    time.Time
}

// Config are the topic's configs that a Hold goes by.
type Config struct {
	Retention    partitionlog.Retention
	Compact      bool
	SegmentBytes int64

	SegmentAge, MaxCompactionLag, RetentionCheck time.Duration
}

// DefaultSegmentBytes is segment.bytes where a topic names none.
const DefaultSegmentBytes = 1 << 30

// within reports whether the sum of periods, which may be Unlimited, has not passed since the promotion.
func (h Hold) within(periods ...time.Duration) bool {
	until := h.Promoted
	for _, p := range periods {
		if p < 0 {
			return true
		}
		until = until.Add(p)
	}
	return h.Now.Before(until)
}

// lowered compares two limits of which negative ones are unlimited.
func lowered[T ~int64](limit, before T) bool { return limit >= 0 && (before < 0 || limit < before) }

// segmentBytes is how many bytes of this log one segment of the source may span. The source may have
// compacted all copied records into one.
func (h Hold) segmentBytes() int64 {
	if h.Config.Compact {
		return h.Config.SegmentBytes + h.Index.Below(h.End)
	}
	return h.Config.SegmentBytes
}

// RetentionBytes returns what takes the place of retention.bytes.
func (h Hold) RetentionBytes(limit int64) int64 {
	switch {
	case h.Copied == nil || limit < 0 || lowered(limit, h.Retention.Bytes):
		return limit
	case h.within(h.Config.RetentionCheck):
		return partitionlog.Unlimited
	}
	return limit + min(h.segmentBytes(), math.MaxInt64-limit)
}

// delaysExpiry reports whether the source's last segment, had it taken records for another
// segmentAge, could still be there.
func (h Hold) delaysExpiry(segmentAge time.Duration) bool {
	return h.Copied != nil && !lowered(h.Config.Retention.Age, h.Retention.Age) &&
		h.within(segmentAge, h.Config.Retention.Age, h.Config.RetentionCheck)
}

// ExpirableTo is the offset below which retention.ms may delete from the local log.
func (h Hold) ExpirableTo() record.Offset {
	switch {
	case h.Copied == nil || !h.delaysExpiry(h.Config.SegmentAge):
		return math.MaxInt64
	case h.within(h.Config.RetentionCheck):
		return 0
	}
	span := h.segmentBytes()
	if h.within(h.Config.Retention.Age) { // closed segments may be from before segment.bytes was lowered
		span = max(span, DefaultSegmentBytes)
	}
	return h.Index.ExpiredSegmentsTo(h.Config.Retention, span, h.Now.UnixMilli())
}

// KeepsTier reports whether retention.ms must leave tiered records alone. No size bounds that, so
// segment.ms counts only up to its default.
func (h Hold) KeepsTier() bool {
	return h.Copied != nil && h.delaysExpiry(h.Config.SegmentAge) && h.delaysExpiry(period.SegmentAge.Duration())
}

// DelaysCompaction reports whether the source's last segment could still be the active one. Until
// that is rolled, Kafka's cleaner would find nothing new.
func (h Hold) DelaysCompaction() bool {
	if h.Copied == nil || !h.within(h.Config.MaxCompactionLag) {
		return false
	}
	// Kafka rolls only at an append. But the copy also has what Kafka has removed, which must not stay for ever.
	if idle := h.Index.Next() <= h.End; idle && h.within(period.SegmentAge.Duration()) {
		return true
	}
	return h.within(h.Config.SegmentAge) && h.Index.Size()-h.Index.Below(h.End) < h.Config.SegmentBytes
}

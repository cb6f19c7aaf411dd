package partition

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

// copiedHold decides what a partition keeps beyond its configs, at one moment. It does no I/O.
// With a nil Copied it keeps nothing.
type copiedHold struct {
	*Copied
	config *Config
	index  *partitionlog.Index
	end    record.Offset // of the copied records
	now    time.Time
}

func (s *shared) copiedHold(config *Config, now time.Time) copiedHold {
	c := config.Copied
	if c == nil || int(s.id.Index) >= len(c.Ends) || s.logStart.Load() >= c.Ends[s.id.Index] {
		return copiedHold{}
	}
	return copiedHold{c, config, s.index.Load(), record.Offset(c.Ends[s.id.Index]), now}
}

// within reports whether the sum of periods, which may be Unlimited, has not passed since the promotion.
func (h copiedHold) within(periods ...time.Duration) bool {
	until := h.Promoted
	for _, p := range periods {
		if p < 0 {
			return true
		}
		until = until.Add(p)
	}
	return h.now.Before(until)
}

// lowered compares two limits of which negative ones are unlimited.
func lowered[T ~int64](limit, before T) bool { return limit >= 0 && (before < 0 || limit < before) }

// segmentBytes is how many bytes of this log one segment of the source may span. The source may have
// compacted all copied records into one.
func (h copiedHold) segmentBytes() int64 {
	if h.config.Compact {
		return h.config.SegmentBytes + h.index.Below(h.end)
	}
	return h.config.SegmentBytes
}

// retentionBytes returns what takes the place of retention.bytes.
func (h copiedHold) retentionBytes(limit int64) int64 {
	switch {
	case h.Copied == nil || limit < 0 || lowered(limit, h.Retention.Bytes):
		return limit
	case h.within(h.config.Timing.RetentionCheck):
		return partitionlog.Unlimited
	}
	return limit + min(h.segmentBytes(), math.MaxInt64-limit)
}

// delaysExpiry reports whether the source's last segment, had it taken records for another
// segmentAge, could still be there.
func (h copiedHold) delaysExpiry(segmentAge time.Duration) bool {
	return h.Copied != nil && !lowered(h.config.Retention.Age, h.Retention.Age) &&
		h.within(segmentAge, h.config.Retention.Age, h.config.Timing.RetentionCheck)
}

// expirableTo is the offset below which retention.ms may delete from the local log.
func (h copiedHold) expirableTo() record.Offset {
	switch {
	case h.Copied == nil || !h.delaysExpiry(h.config.SegmentAge):
		return math.MaxInt64
	case h.within(h.config.Timing.RetentionCheck):
		return 0
	}
	span := h.segmentBytes()
	if h.within(h.config.Retention.Age) { // closed segments may be from before segment.bytes was lowered
		span = max(span, defaultSegmentBytes)
	}
	return h.index.ExpiredSegmentsTo(h.config.Retention, span, h.now.UnixMilli())
}

// keepsTier reports whether retention.ms must leave tiered records alone. No size bounds that, so
// segment.ms counts only up to its default.
func (h copiedHold) keepsTier() bool {
	return h.Copied != nil && h.delaysExpiry(h.config.SegmentAge) && h.delaysExpiry(period.SegmentAge.Duration())
}

// delaysCompaction reports whether the source's last segment could still be the active one. Until
// that is rolled, Kafka's cleaner would find nothing new.
func (h copiedHold) delaysCompaction() bool {
	if h.Copied == nil || !h.within(h.config.MaxCompactionLag) {
		return false
	}
	// Kafka rolls only at an append. But the copy also has what Kafka has removed, which must not stay for ever.
	if idle := h.index.Next() <= h.end; idle && h.within(period.SegmentAge.Duration()) {
		return true
	}
	return h.within(h.config.SegmentAge) && h.index.Size()-h.index.Below(h.end) < h.config.SegmentBytes
}

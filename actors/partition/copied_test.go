package partition

import (
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/partition/internal/retention"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// copiedBatchBytes gives each batch an entry of the index.
const copiedBatchBytes = 4 << 20

// promotedLog has ten copied batches, which expired before the promotion, and later ones, which are
// current. A segment takes three batches or a day, and retention keeps one batch or an hour.
func promotedLog(since time.Duration, later record.Offset) retention.Hold {
	config := retention.Config{MaxCompactionLag: Unlimited}
	config.SegmentBytes, config.SegmentAge = 3*copiedBatchBytes, 24*time.Hour
	config.Retention = partitionlog.Retention{Bytes: copiedBatchBytes, Age: time.Hour}
	config.RetentionCheck = 5 * time.Minute
	copied := &Copied{Promoted: time.Unix(1e9, 0), Retention: config.Retention}
	h := retention.Hold{Copied: copied, Config: config, Index: partitionlog.NewIndex(), End: 10, Now: copied.Promoted.Add(since)}
	for offset := range h.End + later {
		at := h.Now.UnixMilli()
		if offset < h.End {
			at = h.Promoted.Add(-2 * time.Hour).UnixMilli()
		}
		h.Index.Add(persistence.Entry{Base: offset, Last: offset, Bytes: copiedBatchBytes, MaxTime: at}, at)
	}
	return h
}

func TestCopiedRecordsExpireWhenNoSegmentCouldKeepThem(t *testing.T) {
	same := func(*retention.Config) {}
	for _, c := range []struct {
		name        string
		since       time.Duration
		later, want record.Offset
		change      func(*retention.Config)
	}{
		{"before Kafka's next check", time.Minute, 0, 0, same},
		{"all have expired", 6 * time.Minute, 0, 10, same},
		{"earlier segments may have been larger", 6 * time.Minute, 1, 0, same},
		{"a current record keeps one segment", 2 * time.Hour, 1, 7, same},
		{"a compacted segment may hold all", 2 * time.Hour, 1, 0, func(c *retention.Config) { c.Compact = true }},
		{"the last segment has expired", 26 * time.Hour, 1, 10, same},
		{"segments never roll by age", 26 * time.Hour, 1, 7, func(c *retention.Config) { c.SegmentAge = Unlimited }},
		{"retention was lowered", time.Minute, 1, 10, func(c *retention.Config) { c.Retention.Age = time.Minute }},
	} {
		h := promotedLog(c.since, c.later)
		c.change(&h.Config)
		if got := min(h.ExpirableTo(), h.End); got != c.want {
			t.Errorf("%s: records expire below offset %d, want %d", c.name, got, c.want)
		}
	}
}

func TestCopiedRecordsMayExceedTheSizeLimitByASegment(t *testing.T) {
	h := promotedLog(time.Hour, 0)
	if got := h.RetentionBytes(copiedBatchBytes); got != 4*copiedBatchBytes {
		t.Errorf("the limit is %d bytes, want four batches", got)
	}
	if got := h.RetentionBytes(100); got != 100 {
		t.Errorf("a limit that was lowered to 100 bytes is %d", got)
	}
	h.Config.Compact = true
	if got := h.RetentionBytes(copiedBatchBytes); got < h.Index.Size() {
		t.Errorf("a limit of %d bytes deletes keys of a copy that is not compacted yet", got)
	}
}

func TestTheTierKeepsCopiedRecordsForALimitedTime(t *testing.T) {
	for since, want := range map[time.Duration]bool{48 * time.Hour: true, 200 * time.Hour: false} {
		h := promotedLog(since, 1)
		h.Config.SegmentAge = Unlimited
		if h.KeepsTier() != want {
			t.Errorf("kept after %v: %v, want %v", since, !want, want)
		}
	}
}

func TestCompactionWaitsUntilKafkaWouldHaveRolled(t *testing.T) {
	overdue := promotedLog(time.Hour, 2)
	if !overdue.DelaysCompaction() || !promotedLog(25*time.Hour, 0).DelaysCompaction() {
		t.Error("what may be the active segment is compacted")
	}
	overdue.Config.MaxCompactionLag = time.Minute
	for name, h := range map[string]retention.Hold{
		"overdue": overdue, "full": promotedLog(time.Hour, 3), "old": promotedLog(25*time.Hour, 1),
		"idle for over a week": promotedLog(200*time.Hour, 0), "not copied": {},
	} {
		if h.DelaysCompaction() {
			t.Errorf("compaction waits for a segment that is %s", name)
		}
	}
}

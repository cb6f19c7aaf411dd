package partition

import (
	"time"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// Every replica tracks when it stored its batches, because it may lead next. So does a mirror,
// which may be promoted.

// keepAgedMin is the least time between two snapshots of a partition with little traffic.
const keepAgedMin = time.Minute

var kafkaSegmentsKey = stateKey{persistence.KeyTimes, 'k'}

func (c *Config) aging() partitionlog.Aging {
	a := partitionlog.Aging{Retention: Unlimited, SegmentBytes: c.SegmentBytes, SegmentAge: c.SegmentAge, CheckEvery: c.Timing.RetentionCheck}
	a.Tiered = c.Tiering.Enabled
	if c.Delete {
		a.Retention = c.Retention.Age
	}
	return a
}

// agingIndex returns the index, up to date with the configs and the log start.
func (s *shared) agingIndex() *partitionlog.Index {
	index := s.index.Load()
	index.SetAging(s.config.Load().aging(), record.Offset(s.logStart.Load()))
	return index
}

func (c *core) encodeSegments() []byte { return c.index.Load().AppendSegments(nil) }

// restoreAging completes an index that was decoded, of a log that is committed up to hw.
func (c *core) restoreAging(index *partitionlog.Index, hw record.Offset) error {
	stored, _, err := c.log.Get(kafkaSegmentsKey.in(c.log))
	if err != nil {
		return err
	}
	index.SetAging(c.config.Load().aging(), 0)
	if err := index.RestoreSegments(stored, hw); err != nil {
		c.slog.Warn("retention estimates its segments from the time index", "partition", c.id.String(), "err", err)
	}
	return nil
}

// keepAged stores a snapshot of a partition with little traffic. After a crash, the batches that
// came after the last one are replayed, and count as just stored.
func (c *core) keepAged() {
	precision := c.config.Load().aging().Precision()
	age := c.now - c.kept.completeAt
	switch {
	case c.kept.batches == 0:
		c.kept.completeAt = c.now
	case age < keepAgedMin.Milliseconds():
	case precision >= 0 && age >= precision.Milliseconds(), c.snapshotDue(keepBatches/keepAgedDivisor, keepBytes/keepAgedDivisor):
		c.keepLast()
	}
}

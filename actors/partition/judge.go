package partition

import (
	"fmt"
	"math"
	"time"

	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// replicatedMax bounds a producer's batch in a partition that may have other replicas: a message
// with it still fits into one frame between nodes, so those of any release take it.
const replicatedMax = 31 << 20

// ReplicatedBatchMax is the largest batch that a node of a cluster takes, in bytes.
const ReplicatedBatchMax = replicatedMax

// judge checks what can be told from a batch alone, where the caller is: many
// do so at a time. Coordinators know what they write.
func (p *part) judge(a *Append) error {
	c, b := p.config.Load(), record.Batch(a.Batch)
	if b.Control() && a.MarkerCoordinatorEpoch >= 0 {
		m, err := partitionlog.ParseMarker(b)
		if err != nil {
			return err
		}
		if m.CoordinatorEpoch != a.MarkerCoordinatorEpoch {
			return fmt.Errorf("%w: the marker has coordinator epoch %d, not %d", ErrInvalidRecord, m.CoordinatorEpoch, a.MarkerCoordinatorEpoch)
		}
	}
	if a.Origin != Client && a.Origin != Sink {
		return nil
	}
	if c.Retired {
		return ErrRetired
	}
	if len(b) > c.MaxMessageBytes {
		return fmt.Errorf("%w: %d bytes, the limit is %d", ErrTooLarge, len(b), c.MaxMessageBytes)
	}
	if p.Exchange != nil && len(b) > replicatedMax {
		return fmt.Errorf("%w: %d bytes, the limit for replication is %d", ErrTooLarge, len(b), replicatedMax)
	}
	now := p.Tree.Faults().Now()
	late := error(nil)
	if !c.LogAppendTime {
		late = c.checkTimes(b, now)
	}
	if late != nil || c.Compact || !c.LogAppendTime && c.TimestampBefore >= 0 {
		if err := c.checkRecords(b, now); err != nil {
			return err
		}
	}
	if late != nil {
		return late
	}
	c.compressForSink(a)
	if c.LogAppendTime {
		record.SetLogAppendTime(a.Batch, now.UnixMilli())
	}
	return nil
}

// noTime is the time of a record that has none.
const noTime = -1

// checkTimes looks at the newest time of a batch, which its header says.
func (c *Config) checkTimes(b record.Batch, now time.Time) error {
	newest := b.MaxTimestamp()
	if newest == noTime {
		return nil
	}
	if after := c.TimestampAfter; after >= 0 && newest > now.Add(after).UnixMilli() {
		return fmt.Errorf("%w: %d is more than %v in the future", ErrInvalidTimestamp, newest, after)
	}
	if before := c.TimestampBefore; before >= 0 && newest < now.Add(-before).UnixMilli() {
		return fmt.Errorf("%w: %d is more than %v in the past", ErrInvalidTimestamp, newest, before)
	}
	return nil
}

// checkRecords looks at every record: compaction needs keys, and no record may
// be too old or too new. It names all that are to blame.
func (c *Config) checkRecords(b record.Batch, now time.Time) error {
	oldest, newest := c.times(now)
	bad := BadRecords{Err: ErrInvalidRecord}
	_, err := b.Scan(func(r record.Scanned) {
		switch at := r.Timestamp; {
		case c.Compact && !r.HasKey:
			bad.blame(r.OffsetDelta, "has no key, and the topic is compacted")
		case at != noTime && (at < oldest || at > newest):
			bad.Err = ErrInvalidTimestamp
			bad.blame(r.OffsetDelta, "has a timestamp outside the allowed range")
		}
	})
	if err != nil {
		return fmt.Errorf("%w: %v", ErrInvalidRecord, err) // not ErrCorrupt: producers would retry
	}
	if len(bad.Records) > 0 {
		return &bad
	}
	return nil
}

// times are the oldest and the newest time that a record may have.
func (c *Config) times(now time.Time) (oldest, newest int64) {
	oldest, newest = math.MinInt64, math.MaxInt64
	if c.LogAppendTime {
		return oldest, newest
	}
	if c.TimestampBefore >= 0 {
		oldest = now.Add(-c.TimestampBefore).UnixMilli()
	}
	if c.TimestampAfter >= 0 {
		newest = now.Add(c.TimestampAfter).UnixMilli()
	}
	return oldest, newest
}

// BadRecords is the error of a batch that is refused for some of its records:
// a producer then knows that it may send the others again.
type BadRecords struct {
	Err     error // ErrInvalidTimestamp if any has a wrong time, else ErrInvalidRecord
	Records []BadRecord
}

// BadRecord is one that is to blame, by its place in the batch.
type BadRecord struct {
	Index int32
	Why   string
}

// blamedMax bounds how many are named.
const blamedMax = 1 << 12

func (e *BadRecords) blame(index int32, why string) {
	if len(e.Records) < blamedMax {
		e.Records = append(e.Records, BadRecord{index, why})
	}
}

func (e *BadRecords) Error() string {
	first := e.Records[0]
	text := fmt.Sprintf("%v: record %d %s", e.Err, first.Index, first.Why)
	if more := len(e.Records) - 1; more > 0 {
		text += fmt.Sprintf("; and %d more", more)
	}
	return text
}

func (e *BadRecords) Unwrap() error { return e.Err }

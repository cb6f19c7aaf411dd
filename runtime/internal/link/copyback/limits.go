package copyback

import (
	"context"
	"fmt"
	"time"

	"github.com/sluicehq/sluice/persistence/record"
)

// noTimestamp passes every limit on timestamps.
const noTimestamp = -1

// Limits are the configs by which a topic rejects records. math.MaxInt64 is no limit.
type Limits struct {
	BatchBytes        int64
	BeforeMs, AfterMs int64
	NeedsKeys         bool
}

// MayReject reports whether l can reject a record that a topic with other limits has accepted
// earlier. An equal limit on the past can, since the record has aged.
func (l Limits) MayReject(other Limits, now time.Time) bool {
	return l.BatchBytes < other.BatchBytes || l.AfterMs < other.AfterMs || l.BeforeMs < now.UnixMilli() || l.NeedsKeys && !other.NeedsKeys
}

// Check reads the committed records up to end, and names the first that l rejects.
func (l Limits) Check(ctx context.Context, log Log, from At, end int64, now time.Time) error {
	rest := scan{log: log, id: from.ID, from: from.Offset, to: end, isolation: Committed}
	for e := range rest.records(ctx) {
		if reason := l.rejects(e, now.UnixMilli()); reason != "" {
			return fmt.Errorf("the record at offset %d %s at the source; change that config there", e.offset(), reason)
		}
	}
	return rest.err
}

func (l Limits) rejects(e entry, nowMs int64) (reason string) {
	switch age := nowMs - e.timestamp(); {
	case l.NeedsKeys && e.Key() == nil:
		return "has no key for cleanup.policy=compact"
	case int64(len(e.batch)) > l.BatchBytes && int64(len(packAlone(e, int(l.BatchBytes)))) > l.BatchBytes:
		return fmt.Sprint("exceeds max.message.bytes=", l.BatchBytes)
	case e.timestamp() == noTimestamp:
	case age > l.BeforeMs:
		return fmt.Sprint("is too old for message.timestamp.before.max.ms=", l.BeforeMs)
	case -age > l.AfterMs:
		return fmt.Sprint("is too far ahead for message.timestamp.after.max.ms=", l.AfterMs)
	}
	return ""
}

// packAlone compresses the record only if it exceeds limit.
func packAlone(e entry, limit int) record.Batch {
	p := packer{limit: limit}
	p.addRecord(e)
	p.codec = record.None
	if p.flush(); p.err != nil {
		return e.batch
	}
	return p.out[0].batch
}

package copyback

import (
	"context"
	"fmt"
	"time"

	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/link/settings"
)

// noTimestamp passes every limit on timestamps.
const noTimestamp = -1

// checkRecords reads the committed records up to end, and names the first that l rejects.
func checkRecords(ctx context.Context, l settings.Limits, log Log, from At, end int64, now time.Time) error {
	rest := scan{log: log, id: from.ID, from: from.Offset, to: end, isolation: Committed}
	for e := range rest.records(ctx) {
		if reason := rejects(l, e, now.UnixMilli()); reason != "" {
			return fmt.Errorf("the record at offset %d %s at the source; change that config there", e.offset(), reason)
		}
	}
	return rest.err
}

func rejects(l settings.Limits, e entry, nowMs int64) (reason string) {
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

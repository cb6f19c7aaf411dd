// Package logscan walks the committed batches of a partition, for those who build state from it.
//
// Compaction, retention, repair and restore leave batches without records, emptied markers and
// offset gaps anywhere in a log, and move its start. So a reader advances by batches, never by
// records. Package agedtest has such a log to test a reader with.
package logscan

import (
	"fmt"

	"github.com/sluicehq/sluice/persistence/record"
)

// readBytes bounds one read, unless a single batch is larger.
const readBytes = 1 << 20

// Log is the part of partition.Ref that a scan needs.
type Log interface {
	LogStart() record.Offset
	HighWatermark() record.Offset
	Read(from, to record.Offset, limit int, buf []byte) ([]byte, error)
}

// Step visits the batches of one read of [from, to), and returns the offset to go on from.
// That is above from unless nothing in the range is committed yet. Offsets below the log start
// are skipped. A batch is valid during its visit.
func Step(log Log, from, to record.Offset, visit func(record.Batch) error) (next record.Offset, err error) {
	to = min(to, log.HighWatermark())
	if from >= to {
		return from, nil
	}
	data, err := log.Read(from, to, readBytes, record.GetBuffer(readBytes))
	defer record.PutBuffer(data)
	switch start := log.LogStart(); {
	case err != nil && start > from:
		return min(start, to), nil
	case err != nil:
		return from, err
	case len(data) == 0: // the range ends in a gap; the store reports missing batches as damage
		return to, nil
	}
	return Batches(data, from, visit)
}

// Batches visits the batches in data, which was read at from. It returns the offset after the
// last one that was visited without an error.
func Batches(data []byte, from record.Offset, visit func(record.Batch) error) (next record.Offset, err error) {
	for len(data) > 0 {
		var b record.Batch
		if b, data, err = record.Split(data); err != nil {
			return from, err
		}
		if err := visit(b); err != nil {
			return from, fmt.Errorf("batch at %d: %w", b.BaseOffset(), err)
		}
		from = b.LastOffset() + 1
	}
	return from, nil
}

// Records visits the data records of b; a marker has none. Keys and values are valid during the visit.
func Records(b record.Batch, visit func(record.Offset, *record.Iterator)) error {
	if b.Control() || b.Count() == 0 {
		return nil
	}
	payload, pooled, err := b.Payload(record.DefaultLimits)
	if err != nil {
		return err
	}
	if pooled {
		defer record.PutBuffer(payload)
	}
	it := record.Iterate(payload, b.Count())
	for it.Next() {
		visit(b.BaseOffset()+record.Offset(it.OffsetDelta()), &it)
	}
	return it.Err()
}

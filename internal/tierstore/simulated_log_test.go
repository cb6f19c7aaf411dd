package tierstore_test

import (
	"context"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence/record"
)

// Log is the tierstore.Log of a synthetic partition. It generates a batch of one record for any offset.
type Log struct {
	Partition tierstore.Partition
	// LocalBatches is how many batches stay local after their upload.
	LocalBatches record.Offset

	shape Shape
	began time.Time
	value []byte

	mu     sync.Mutex
	leader tierstore.Leader
}

// Time is the timestamp of an offset, in ms.
func (l *Log) Time(offset record.Offset) int64 {
	return l.began.UnixMilli() + int64(offset)*Interval.Milliseconds()/int64(l.shape.Batches)
}

// Batch returns the batch at an offset. All have the same size.
func (l *Log) Batch(offset record.Offset) record.Batch {
	builder := record.Builder{At: l.Time(offset)}
	builder.Add(nil, l.value)
	batch := builder.Batch()
	record.SetBaseOffset(batch, offset)
	return batch
}

// Head is the last that was committed.
func (l *Log) Head() tierstore.Head {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.leader.Head
}

// Produce adds batches to the local log, and returns its end.
func (l *Log) Produce(batches int) record.Offset {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.leader.HighWatermark += record.Offset(batches)
	return l.leader.HighWatermark
}

// Confirm implements tierstore.Log.
func (l *Log) Confirm(context.Context) (tierstore.Leader, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.leader, nil
}

// Commit implements tierstore.Log, and trims the local log.
func (l *Log) Commit(_ context.Context, term uint32, next tierstore.Head) (tierstore.Head, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if term != l.leader.Term {
		return next, tierstore.ErrNotProposed
	}
	next.Term, next.Sequence = term, l.leader.Head.Sequence+1
	next.Start = max(next.Start, l.leader.Head.Start)
	l.leader.Head, l.leader.LocalStart = next, max(l.leader.LocalStart, next.End-l.LocalBatches)
	return next, nil
}

// Read implements tierstore.Log.
func (l *Log) Read(from, to record.Offset, limit int, buf []byte) ([]byte, error) {
	before := len(buf)
	for offset := from; offset < to; offset++ {
		batch := l.Batch(offset)
		if offset > from && len(buf)-before+len(batch) > limit {
			break
		}
		buf = append(buf, batch...)
	}
	return buf, nil
}

// Aborted implements tierstore.Log. There are no transactions.
func (l *Log) Aborted(_, _ record.Offset) []tierstore.Aborted { return nil }

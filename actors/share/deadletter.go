package share

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence/record"
)

// letterBatchBytes is the size at which a batch of dead letters takes no further one.
const letterBatchBytes = 256 << 10

// letterWriter writes one batch of dead letters, in the order of runs. It blocks, and shares
// nothing with the actor.
type letterWriter struct {
	env    *Env
	group  string
	source partition.Ref
	topic  string
	copies bool  // of keys and values
	runs   []Run // what has no letter in the batch yet

	batch    record.Packer
	maxBytes int // of the dead-letter topic
	full     bool
}

// write returns how many records have a dead letter that is committed.
func (w *letterWriter) write(ctx context.Context) (int64, error) {
	to, maxBytes, err := w.env.DeadLetterPartition(ctx, w.topic, w.source.ID().Index)
	if err != nil {
		return 0, err
	}
	w.maxBytes = maxBytes
	for len(w.runs) > 0 && !w.full {
		if !w.copies {
			w.add(nil, nil)
		} else if err := w.addCopies(); err != nil {
			return 0, err
		}
	}
	batch, err := w.batch.Batch(record.None, -1, -1, -1)
	if err != nil {
		return 0, err
	}
	done := make(chan error, 1)
	w.env.Append(to, partition.Append{
		Batch: batch, Origin: partition.Client, All: true, LeaderEpoch: -1, MarkerCoordinatorEpoch: -1,
		Done: func(a partition.Appended) { done <- a.Err },
	})
	select {
	case err = <-done:
	case <-ctx.Done():
		err = fmt.Errorf("append to %s: not committed within %v", to, letterTimeout)
	}
	return int64(w.batch.Count()), err
}

// addCopies adds the letter of the next offset, and those after it in the same stored batch.
// A record that retention or compaction has removed gets one without key and value.
func (w *letterWriter) addCopies() error {
	next := record.Offset(w.runs[0].First)
	end := w.source.HighWatermark()
	if next >= end {
		return fmt.Errorf("read %s at %d: the high watermark is %d", w.source.ID(), next, end)
	}
	data, err := w.source.Read(next, end, 1, nil)
	defer record.PutBuffer(data)
	if err != nil && !errors.Is(err, partition.ErrOffsetOutOfRange) {
		return err
	}
	if b, _, err := record.Split(data); err == nil && !b.Control() {
		if err := b.Expand(func(records []byte) error { return w.addFrom(b, records) }); err != nil {
			return fmt.Errorf("read %s at %d: %w", w.source.ID(), next, err)
		}
	}
	if w.isNext(next) {
		w.add(nil, nil)
	}
	return nil
}

func (w *letterWriter) addFrom(b record.Batch, records []byte) error {
	it := record.Iterate(records, b.Count())
	for it.Next() {
		if w.isNext(b.BaseOffset() + record.Offset(it.OffsetDelta())) {
			w.add(it.Key(), it.Value())
		}
	}
	return it.Err()
}

func (w *letterWriter) isNext(o record.Offset) bool {
	return !w.full && len(w.runs) > 0 && w.runs[0].First == int64(o)
}

// add adds the letter of the next offset, unless the batch is full.
func (w *letterWriter) add(key, value []byte) {
	r := &w.runs[0]
	headers := w.headers(*r)
	if w.batch.Count() > 0 && w.batch.Size()+w.batch.Need(key, value, headers) > min(w.maxBytes, letterBatchBytes) {
		w.full = true
		return
	}
	now := time.Now().UnixMilli()
	if w.batch.Add(key, value, headers, now); w.batch.Size() > w.maxBytes && len(key)+len(value) > 0 {
		w.env.Logger.Warn("record exceeds max.message.bytes of the dead-letter topic; its dead letter has only headers",
			"group", w.group, "partition", w.source.ID(), "offset", r.First, "dead_letter_topic", w.topic)
		w.batch.Reset()
		w.batch.Add(nil, nil, headers, now)
	}
	if r.First++; r.First > r.Last {
		w.runs = w.runs[1:]
	}
}

// headers are Kafka's, with its texts.
func (w *letterWriter) headers(r Run) []record.RecordHeader {
	cause := "Offset delivery count exceeded the threshold."
	if r.rejected {
		cause = "Offset rejected by client."
	}
	return []record.RecordHeader{
		{Name: "__dlq.errors.topic", Value: []byte(w.source.ID().Topic)},
		{Name: "__dlq.errors.partition", Value: strconv.AppendInt(nil, int64(w.source.ID().Index), 10)},
		{Name: "__dlq.errors.offset", Value: strconv.AppendInt(nil, r.First, 10)},
		{Name: "__dlq.errors.group", Value: []byte(w.group)},
		{Name: "__dlq.errors.delivery.count", Value: strconv.AppendInt(nil, int64(r.Count), 10)},
		{Name: "__dlq.errors.message", Value: []byte(cause)},
	}
}

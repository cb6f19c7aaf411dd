package loadgen

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/load/checker"
)

// What checker.Sent.Offset holds in place of an offset.
const (
	NotAcknowledged = -1
	OffsetUnknown   = -2 // acknowledged as a duplicate that the broker no longer locates
)

// Counts are the outcomes of some records.
type Counts struct {
	Sent, Acknowledged, Refused int64
	Slowest                     time.Duration // from sending a record to its acknowledgement
}

// Pending is how many records await an answer.
func (c Counts) Pending() int64 { return c.Sent - c.Acknowledged - c.Refused }

// Partition is what became of the records for one partition.
type Partition struct {
	Counts
	First, End int64     // the acknowledged offsets are in [First, End)
	NewestSent time.Time // of the acknowledged records

	lastAck time.Time     // or the mark, if that is later
	gap     time.Duration // the longest between two of those
}

// Gap is the longest time without an acknowledgement, since the first one and since Mark.
func (p Partition) Gap() time.Duration {
	if p.Acknowledged == 0 {
		return 0
	}
	return max(p.gap, time.Since(p.lastAck))
}

// Recorder keeps the outcome of every record that its writers send to one topic. A record is
// in the history before the broker can see it. The zero value is ready, and safe for concurrent use.
type Recorder struct {
	mu         sync.Mutex
	history    checker.History
	partitions []Partition
	closed     bool // answers no longer count
}

// Writer sends stamped records, numbered from 0. One goroutine uses it.
type Writer struct {
	recorder *Recorder
	number   uint32
	history  *checker.Writer // Sent changes under recorder.mu
}

// NewWriter adds a writer, and reserves memory for so many records.
func (r *Recorder) NewWriter(records int) *Writer {
	r.mu.Lock()
	defer r.mu.Unlock()
	w := &Writer{r, uint32(len(r.history.Writers)), &checker.Writer{Sent: make([]checker.Sent, 0, records)}}
	r.history.Writers = append(r.history.Writers, w.history)
	return w
}

// Next is the number of the next record.
func (w *Writer) Next() int { return len(w.history.Sent) }

// Send gives record a stamp as its value and produces it. The client must partition manually.
// It calls answered when the outcome is recorded.
func (w *Writer) Send(ctx context.Context, client *kgo.Client, txn uint32, record *kgo.Record, answered func(error)) {
	seq, sentAt := w.Next(), time.Now()
	w.recorder.mu.Lock()
	w.history.Sent = append(w.history.Sent, checker.Sent{Txn: txn, Partition: record.Partition, Offset: NotAcknowledged})
	w.recorder.partition(record.Partition).Sent++
	w.recorder.mu.Unlock()
	record.Value = checker.Stamp{Writer: w.number, Txn: txn, Seq: uint64(seq)}.Append(make([]byte, 0, 224))
	client.Produce(ctx, record, func(record *kgo.Record, err error) {
		w.recordAnswer(seq, sentAt, record.Offset, err)
		answered(err)
	})
}

func (w *Writer) recordAnswer(seq int, sentAt time.Time, offset int64, err error) {
	w.recorder.mu.Lock()
	defer w.recorder.mu.Unlock()
	if w.recorder.closed {
		return
	}
	sent := &w.history.Sent[seq]
	p := w.recorder.partition(sent.Partition)
	if err != nil {
		p.Refused++
		return
	}
	p.gap, p.lastAck = p.Gap(), time.Now()
	p.Acknowledged++
	p.Slowest = max(p.Slowest, p.lastAck.Sub(sentAt))
	if sentAt.After(p.NewestSent) {
		p.NewestSent = sentAt
	}
	if offset < 0 {
		sent.Offset = OffsetUnknown
		return
	}
	sent.Offset = offset
	p.First, p.End = min(p.First, offset), max(p.End, offset+1)
}

// partition adds the partition if it is new, since a topic may grow. r.mu is held.
func (r *Recorder) partition(index int32) *Partition {
	for len(r.partitions) <= int(index) {
		r.partitions = append(r.partitions, Partition{First: math.MaxInt64})
	}
	return &r.partitions[index]
}

// Partition returns the outcomes so far of one partition.
func (r *Recorder) Partition(index int32) Partition {
	r.mu.Lock()
	defer r.mu.Unlock()
	return *r.partition(index)
}

// Total returns the outcomes so far of all partitions.
func (r *Recorder) Total() (total Counts) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range r.partitions {
		total.Sent += p.Sent
		total.Acknowledged += p.Acknowledged
		total.Refused += p.Refused
		total.Slowest = max(total.Slowest, p.Slowest)
	}
	return total
}

// Mark restarts the Gap of every partition.
func (r *Recorder) Mark() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range r.partitions {
		r.partitions[i].gap, r.partitions[i].lastAck = 0, time.Now()
	}
}

// Close returns the history once the writers have stopped. What is pending stays unacknowledged.
func (r *Recorder) Close() *checker.History {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
	return &r.history
}

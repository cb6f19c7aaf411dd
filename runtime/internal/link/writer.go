package link

import (
	"context"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmem"
)

const (
	recordBytesMax = 30 << 20
	// A writer sends at most windowBytes at a time, and counts recordOverhead for each record.
	windowBytes, recordOverhead = 4 << 20, 512
)

// writer produces copies of records in order, and none after one that has failed.
type writer struct {
	batched *kgo.Client
	// alone sends a record that fits into a batch only when it is compressed.
	alone            *kgo.Client
	window, buffered int    // bytes
	release          func() // the window's memory
	written          int

	mu  sync.Mutex
	err error
}

func newWriter(c *cluster, memory *linkmem.Budget) (w *writer, err error) {
	dial := func(limit int, codec kgo.CompressionCodec) (*kgo.Client, error) {
		return c.dial(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchMaxBytes(int32(limit)), kgo.ProducerBatchCompression(codec),
			kgo.ManualFlushing(), kgo.RecordRetries(30), kgo.StopProducerOnDataLossDetected())
	}
	w = new(writer)
	if w.batched, err = dial(recordBytesMax, kgo.SnappyCompression()); err != nil {
		return nil, err
	}
	if w.alone, err = dial(3*recordBytesMax, kgo.GzipCompression()); err != nil {
		w.batched.Close()
		return nil, err
	}
	w.window, w.release = memory.ReserveShare(windowBytes)
	return w, nil
}

func (w *writer) close() {
	w.batched.Close()
	w.alone.Close()
	w.release()
}

func (w *writer) write(ctx context.Context, to partition.ID, r *kgo.Record) {
	client, size := w.batched, recordOverhead+len(r.Key)+len(r.Value)
	for _, h := range r.Headers {
		size += 10 + len(h.Key) + len(h.Value)
	}
	if size > recordBytesMax {
		client, size = w.alone, w.window
	}
	if w.buffered+size > w.window && w.flush(ctx) != nil {
		return
	}
	w.written, w.buffered = w.written+1, w.buffered+size
	client.Produce(ctx, &kgo.Record{Topic: to.Topic, Partition: to.Index, Key: r.Key, Value: r.Value, Headers: r.Headers, Timestamp: r.Timestamp}, func(_ *kgo.Record, err error) {
		w.fail(err)
	})
}

func (w *writer) flush(ctx context.Context) error {
	if w.buffered = 0; w.failure() == nil {
		w.fail(w.batched.Flush(ctx))
		w.fail(w.alone.Flush(ctx))
	}
	return w.failure()
}

func (w *writer) fail(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.err == nil {
		w.err = err
	}
}

func (w *writer) failure() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.err
}

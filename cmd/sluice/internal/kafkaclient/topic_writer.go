package kafkaclient

import (
	"context"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	waitingMax = 50_000   // records that are read ahead of those being written
	aheadMax   = 32 << 20 // bytes that are read and not acknowledged: buffer.memory of Kafka's producer
)

// topicWriter writes records while more of them are read. What came while the last
// ones were on their way goes together.
type topicWriter struct {
	ctx     context.Context
	waiting chan *kgo.Record
	ended   chan struct{} // closed when all are answered

	mu    sync.Mutex
	room  sync.Cond
	ahead int // bytes read and not acknowledged
}

// recordWriter is a [clientprops.Writer].
type recordWriter interface {
	Write(ctx context.Context, records []*kgo.Record) map[*kgo.Record]error
}

// newTopicWriter writes through w, for as long as ctx lasts, and calls answered for
// every record.
func newTopicWriter(ctx context.Context, w recordWriter, answered func(*kgo.Record, error)) *topicWriter {
	t := &topicWriter{ctx: ctx, waiting: make(chan *kgo.Record, waitingMax), ended: make(chan struct{})}
	t.room.L = &t.mu
	context.AfterFunc(ctx, func() { t.count(0) })
	go func() {
		defer close(t.ended)
		for r := range t.waiting {
			together := []*kgo.Record{r}
			for range len(t.waiting) {
				together = append(together, <-t.waiting)
			}
			failed := w.Write(ctx, together)
			bytes := 0
			for _, r := range together {
				bytes += len(r.Key) + len(r.Value)
				answered(r, failed[r])
			}
			t.count(-bytes)
		}
	}()
	return t
}

// count changes what is ahead.
func (t *topicWriter) count(bytes int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.ahead += bytes
	t.room.Broadcast()
}

// write waits while too much is ahead.
func (t *topicWriter) write(r *kgo.Record) {
	t.mu.Lock()
	for t.ahead >= aheadMax && t.ctx.Err() == nil {
		t.room.Wait()
	}
	t.ahead += len(r.Key) + len(r.Value)
	t.mu.Unlock()
	select {
	case t.waiting <- r:
	case <-t.ctx.Done():
	}
}

// end returns when all is answered, or with an error when ctx has ended before.
func (t *topicWriter) end() error {
	close(t.waiting)
	select {
	case <-t.ended:
	case <-t.ctx.Done():
	}
	return t.ctx.Err()
}

package verify

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dustin/go-humanize"
	"golang.org/x/sync/errgroup"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/load/checker"
)

const fetchesMax = 4 // at a time

// reader reads each partition from where the run began to its end, and checks the run's records.
type reader struct {
	watcher    *watcher
	history    *history
	timeout    time.Duration
	partitions []cursor

	mu     sync.Mutex
	stream *checker.Stream

	own, foreign atomic.Int64 // records read
	unavailable  atomic.Int64 // partitions that the last round left unfinished
}

// cursor is the state of reading one partition.
type cursor struct {
	next    int64
	end     int64 // -1 until known; then fixed, since others may go on writing
	deleted []offsetRange
	done    bool
	err     error // why it is not done

	short, stuck streak // the log ends before the last acknowledged record; a fetch brings nothing
}

// offsetRange is [from, to).
type offsetRange struct{ from, to int64 }

func (c *cursor) wasDeleted(offset int64) bool {
	return slices.ContainsFunc(c.deleted, func(r offsetRange) bool { return r.from <= offset && offset < r.to })
}

func newReader(w *watcher, h *history, timeout time.Duration) *reader {
	r := &reader{watcher: w, history: h, timeout: timeout, stream: checker.NewStream(h.records)}
	for i, p := range w.initial.partitions {
		// A log that shrank acknowledges offsets below its initial end.
		r.partitions = append(r.partitions, cursor{next: min(p.end, h.partitions[i].First), end: -1, done: h.partitions[i].Sent == 0})
	}
	return r
}

// all reads until every partition is done, or none has advanced for the timeout.
func (r *reader) all(ctx context.Context) {
	for deadline := time.Now().Add(r.timeout); ; {
		s := r.watcher.poll(ctx)
		var advanced atomic.Bool
		var fetching errgroup.Group
		fetching.SetLimit(fetchesMax)
		for i := range r.partitions {
			if c := &r.partitions[i]; !c.done {
				fetching.Go(func() error {
					before := c.next
					if c.err = r.partition(ctx, s.id, s.partitions[i], c); c.next > before {
						advanced.Store(true)
					}
					return nil
				})
			}
		}
		_ = fetching.Wait() // errors are in the cursors
		left := 0
		for i := range r.partitions {
			if c := &r.partitions[i]; !c.done && !isFinal(c.err) {
				left++
			}
		}
		r.unavailable.Store(int64(left))
		if advanced.Load() {
			deadline = time.Now().Add(r.timeout)
		}
		if left == 0 || time.Now().After(deadline) || !backoff.Sleep(ctx, retryEvery) {
			return
		}
	}
}

// partition reads as far as it can. It sets c.done, or returns why not.
func (r *reader) partition(ctx context.Context, id [16]byte, p partition, c *cursor) error {
	if p.err != nil {
		return p.err
	}
	grace := r.watcher.grace
	// A high watermark that only lags is a violation, but its records must not count as lost.
	short := p.end < max(c.end, r.history.partitions[p.index].End) && !r.watcher.replaced
	if believed := c.short.lasts(short, grace); short && !believed {
		return fmt.Errorf("the log ends at offset %d, before its last record", p.end)
	}
	if c.end < 0 || p.end < c.end {
		c.end = p.end
	}
	if p.start > c.next {
		c.deleted, c.next = append(c.deleted, offsetRange{c.next, p.start}), p.start
	}
	for c.next < c.end {
		got, next, err := r.watcher.topic.fetch(ctx, id, p, c.next)
		r.mu.Lock()
		for _, record := range got.Records {
			if r.history.owns(record) {
				r.own.Add(1)
				r.stream.Add(record)
			} else {
				r.foreign.Add(1)
			}
		}
		r.mu.Unlock()
		// Offsets below the high watermark without records, or a batch that is always corrupt.
		stuck := next <= c.next && (err == nil && got.HighWatermark >= c.end || errors.Is(err, errCorrupt))
		if c.stuck.lasts(stuck, grace) {
			c.done = true
			return err
		}
		if err == nil && next <= c.next {
			err = fmt.Errorf("the broker returns no record at offset %d, although the log ends at %d", c.next, c.end)
		}
		if c.next = max(c.next, next); err != nil {
			return err
		}
	}
	c.done = true
	return nil
}

func (r *reader) status() string {
	text := fmt.Sprintf("reading back: %s of %s", humanize.Comma(r.own.Load()), records(r.history.Acknowledged))
	if n := r.unavailable.Load(); n > 0 {
		text += fmt.Sprintf("; waiting for %d of %d partitions", n, len(r.partitions))
	}
	return text
}

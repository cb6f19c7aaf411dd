package tap

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/sluicehq/sluice/internal/pipeline/filter"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
)

const (
	// tick is how often a tap empties its queue. Nobody waits at the queue, so the flow wakes no goroutine.
	tick = 50 * time.Millisecond
	// A filter runs for about workSlice and then rests for restFactor times as long.
	workSlice  = 10 * time.Millisecond
	restFactor = 3
	workMax    = 2 * time.Second // above a filter's limit: more was a wait for the schema registry
	// WaitMax is the longest that a Read waits.
	WaitMax = 10 * time.Second
	// idleMax is how long a tap lives after the start of its last Read.
	idleMax = WaitMax + 5*time.Second
	// What is kept for a client that is behind.
	backlogEvents = 2000
	backlogBytes  = 4 << 20
)

// tap is one client's sample of one Point.
type tap struct {
	place   place
	point   *Point
	sampler *sampler
	schemas *schema.Decoder
	filter  *filter.Filter // may be nil
	matches *rate.Limiter  // bounds what a filter shows
	limit   int64          // 0: none
	cancel  context.CancelFunc

	current chunk // what is left of it; it belongs to run

	mu       sync.Mutex
	page     Page  // the unacknowledged events, and all counts but the sampler's
	sizes    []int // of page.Events
	bytes    int   // their sum
	lastRead time.Time
	changed  task.Broadcast // when there is news for a Read
}

// run examines the sample until ctx ends or the client has gone. A filter runs only while it holds
// cpu, which all of a node's taps share.
func (t *tap) run(ctx context.Context, cpu chan struct{}) {
	defer t.finish(errors.New("the tap was closed"))
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	for last := time.Now(); !t.abandoned(); {
		if _, err := task.Receive(ctx, ticker.C); err != nil {
			return
		}
		if t.filter == nil {
			t.work(ctx, time.Now().Add(tick))
		} else if len(t.sampler.queue)+len(t.current.samples) > 0 {
			t.workInTurn(ctx, cpu)
		}
		now := time.Now()
		t.sampler.refill(now.Sub(last))
		last = now
	}
}

func (t *tap) workInTurn(ctx context.Context, cpu chan struct{}) {
	if task.Send(ctx, cpu, struct{}{}) != nil {
		return
	}
	defer func() { <-cpu }()
	start := time.Now()
	t.work(ctx, start.Add(workSlice))
	time.Sleep(restFactor * min(time.Since(start), workMax)) // also when closed: reopening must not skip the rest
}

// work examines queued events until none is left, or until deadline.
func (t *tap) work(ctx context.Context, deadline time.Time) {
	defer t.wakeIfNews()
	for time.Now().Before(deadline) && t.advance() {
		e := &t.current.samples[0]
		t.current.samples = t.current.samples[1:]
		if _, e.decoding = e.Decode(ctx, t.schemas); e.decoding.Decoded() {
			e.size = len(e.Value)
		}
		matched, err := t.filter.Match(&e.Record)
		full := t.record(e, matched, e.decoding.Explain(err))
		*e = sample{} // its JSON may be far larger than what the chunk is charged
		if errors.Is(err, filter.ErrLimit) {
			t.finish(err)
		} else if full {
			t.finish(nil)
		}
	}
}

// advance makes current a chunk with events, if there is one.
func (t *tap) advance() bool {
	if len(t.current.samples) > 0 {
		return true
	}
	t.sampler.queued.Add(-t.current.cost)
	select {
	case t.current = <-t.sampler.queue:
		return true
	default:
		t.current = chunk{}
		return false
	}
}

// record counts an examined event, and reports whether the limit is reached.
func (t *tap) record(e *sample, matched bool, err error) (full bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch counts := &t.page.Counts; {
	case t.page.Done: // a batch that was being copied as the tap ended
		counts.Unexamined++
	case err != nil:
		counts.Failed++
		t.page.FilterError = err.Error()
	case !matched:
		counts.Unmatched++
	case len(t.sizes) >= backlogEvents, t.bytes >= backlogBytes, t.filter != nil && !t.matches.Allow():
		counts.Dropped++
	default:
		counts.Shown++
		event, size := e.event(counts.Shown, t.current.at)
		t.page.Events, t.sizes, t.bytes = append(t.page.Events, event), append(t.sizes, size), t.bytes+size
		return counts.Shown == t.limit
	}
	return false
}

// finish leaves the flow. The client can still read what was kept.
func (t *tap) finish(why error) {
	t.point.detach(t.sampler)
	for t.advance() {
		t.sampler.unexamined.Add(int64(len(t.current.samples)))
		t.current.samples = nil
	}
	t.mu.Lock()
	if !t.page.Done && why != nil {
		t.page.Error = why.Error()
	}
	t.page.Done = true
	t.mu.Unlock()
	t.wakeIfNews()
}

func (t *tap) hasNews() bool { return len(t.page.Events) > 0 || t.page.Done }

func (t *tap) wakeIfNews() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.hasNews() {
		t.changed.Wake()
	}
}

func (t *tap) abandoned() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return time.Since(t.lastRead) > idleMax
}

// read forgets the events up to cursor and returns the others, waiting for one if there is none.
func (t *tap) read(ctx context.Context, cursor int64, wait time.Duration) Page {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lastRead = time.Now()
	for len(t.page.Events) > 0 && t.page.Events[0].Seq <= cursor {
		t.page.Events[0] = Event{}
		t.page.Events, t.bytes, t.sizes = t.page.Events[1:], t.bytes-t.sizes[0], t.sizes[1:]
	}
	if !t.hasNews() {
		changed := t.changed.Next()
		t.mu.Unlock()
		select {
		case <-changed:
		case <-time.After(min(wait, WaitMax)):
		case <-ctx.Done():
		}
		t.mu.Lock()
	}
	page := t.page
	page.Events, page.Cursor = append([]Event{}, page.Events...), page.Counts.Shown
	c := &page.Counts
	c.Unexamined += t.sampler.unexamined.Load()
	c.Seen = c.Shown + c.Unexamined + c.Unmatched + c.Failed + c.Dropped
	return page
}

// What one tap may take from a flow.
const (
	copyRate    = 16 << 20 // bytes a second; also the burst, the queue's size and the largest event for a filter
	examineRate = 50_000   // events a second, for a filter
	queueMax    = 8192     // batches
	headerCost  = 48       // bytes of a header besides its text
)

// What is shown of one event.
const (
	bodyMax    = 16 << 10
	headersMax = 16 << 10 // of all together
)

// sample is a copy of an event.
type sample struct {
	filter.Record
	size      int // of the whole body
	truncated bool
	decoding  *schema.Decoding
}

// chunk is what was copied of one batch.
type chunk struct {
	at      time.Time
	samples []sample
	cost    int64
}

// sampler is the side of a tap that the flow's goroutines use. It is a token bucket of bytes, in
// which an event costs at least minCost, so that one bucket bounds both rates.
type sampler struct {
	minCost int64
	whole   bool // a filter must see all of an event
	queue   chan chunk

	credit     atomic.Int64
	queued     atomic.Int64 // the cost of the chunks that are not yet examined
	unexamined atomic.Int64
}

func newSampler(eventsPerSecond int, whole bool) *sampler {
	s := &sampler{minCost: copyRate / int64(eventsPerSecond), whole: whole, queue: make(chan chunk, queueMax)}
	s.credit.Store(s.burst())
	return s
}

// burst is a whole number of events, so that a full bucket admits exactly a second's worth.
func (s *sampler) burst() int64 { return copyRate - copyRate%s.minCost }

func (s *sampler) offer(v record.View) {
	var c chunk
	for i := v.First; i < v.First+v.Count && s.credit.Load() >= s.minCost; i++ {
		body, headerBytes, headers := v.Slab.Body(i), 0, 0
		for key, value := range v.Slab.Headers(i) {
			headerBytes, headers = headerBytes+len(key)+len(value)+headerCost, headers+1
		}
		bytes := len(body) + headerBytes
		id, _ := v.Slab.Header(i, schema.ValueHeader)
		_, _, typed := schema.Split(body, id)
		whole := s.whole || typed && bytes <= copyRate // a part cannot be decoded
		if !whole {
			bytes = min(bytes, bodyMax+headersMax)
		}
		cost := max(int64(bytes), s.minCost)
		if bytes > copyRate {
			s.credit.Add(-s.minCost)
			continue
		}
		s.credit.Add(-cost) // a large event overdraws, and those after it wait
		c.cost += cost
		event := sample{Record: filter.Record{Value: body, Headers: make([]filter.Header, 0, headers)}, size: len(body)}
		for key, value := range v.Slab.Headers(i) {
			event.Headers = append(event.Headers, filter.Header{Key: key, Value: value})
		}
		if !whole {
			event.truncate()
		}
		event.detach()
		c.samples = append(c.samples, event)
	}
	s.unexamined.Add(int64(v.Count - s.enqueue(c)))
}

// enqueue returns how many events it has queued: all or none.
func (s *sampler) enqueue(c chunk) int {
	if len(c.samples) == 0 {
		return 0
	}
	c.at = time.Now()
	select {
	case s.queue <- c:
		s.queued.Add(c.cost)
		return len(c.samples)
	default:
		return 0
	}
}

// refill adds the credit for elapsed, as far as the queue has room.
func (s *sampler) refill(elapsed time.Duration) {
	earned := int64(min(elapsed.Seconds(), 1) * copyRate)
	if room := s.burst() - s.queued.Load() - s.credit.Load(); room > 0 {
		s.credit.Add(min(earned, room))
	}
}

// truncate shortens the event to what is shown of it.
func (e *sample) truncate() {
	if len(e.Value) > bodyMax {
		e.Value, e.truncated = e.Value[:bodyMax], true
	}
	kept, room := e.Headers[:0], headersMax
	for _, h := range e.Headers {
		if size := len(h.Key) + len(h.Value) + headerCost; size <= room {
			kept, room = append(kept, h), room-size
		} else {
			e.truncated = true
		}
	}
	e.Headers = kept
}

// detach moves the event's bytes out of the batch, which goes back to its pool.
func (e *sample) detach() {
	size := len(e.Value)
	for _, h := range e.Headers {
		size += len(h.Value)
	}
	buf := append(make([]byte, 0, size), e.Value...)
	e.Value = buf
	for i, h := range e.Headers {
		buf = append(buf, h.Value...)
		e.Headers[i].Value = buf[len(buf)-len(h.Value):]
	}
}

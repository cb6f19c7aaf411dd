package tap

import (
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/pipeline/filter"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/persistence/record"
)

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

// truncate cuts the event to what is shown of it.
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

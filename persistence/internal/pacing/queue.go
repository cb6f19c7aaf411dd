// Package pacing releases queued writes at a given rate, fairly among flows, and says how many may be
// at the disk at once. It does no I/O and has no clock.
package pacing

import (
	"math"
	"time"

	"github.com/sluicehq/sluice/internal/fifo"
)

// Unlimited is the rate at which nothing waits.
const Unlimited = math.MaxInt64

// burst is for how long unused rate is saved up. It makes up for a late timer.
const burst = 20 * time.Millisecond

// Queue is a token bucket that serves flows round robin, and a flow that was idle first, as
// FQ-CoDel does. So a quiet flow never waits for the queue of a busy one. The invariants:
//
//   - A flow's items leave in the order in which they came.
//   - Each flow in flows is in exactly one of sparse and busy. It is forgotten only when its turn
//     in busy finds it empty, so sparse flows cannot starve the others.
//   - The bucket is overdrawn by one item at most.
//
// The zero value is ready for use.
type Queue[T any] struct {
	flows        map[string]*flow[T]
	sparse, busy fifo.List[*flow[T]]
	items        int

	tokens   float64 // bytes
	refilled time.Time
}

type flow[T any] struct {
	name  string
	items fifo.List[T]
}

// Len is the number of items that wait.
func (q *Queue[T]) Len() int { return q.items }

// Refill adds the tokens for the time until now, at so many bytes a second.
func (q *Queue[T]) Refill(now time.Time, rate int64) {
	full := float64(rate) * burst.Seconds()
	q.tokens = min(q.tokens+float64(rate)*now.Sub(q.refilled).Seconds(), full)
	if rate == Unlimited {
		q.tokens = full
	}
	q.refilled = now
}

// Take spends tokens for an item that need not be queued, and reports whether that is so.
func (q *Queue[T]) Take(bytes int64) bool {
	if q.items > 0 || q.tokens <= 0 {
		return false
	}
	q.tokens -= float64(bytes)
	return true
}

// Add queues an item in the named flow.
func (q *Queue[T]) Add(name string, item T) {
	f := q.flows[name]
	if f == nil {
		if q.flows == nil {
			q.flows = map[string]*flow[T]{}
		}
		f = &flow[T]{name: name}
		q.flows[name] = f
		q.sparse.Add(f)
	}
	f.items.Add(item)
	q.items++
}

// Release passes items to send while there are tokens. send returns what each has cost.
func (q *Queue[T]) Release(send func(T) (bytes int64)) {
	for q.tokens > 0 && len(q.flows) > 0 {
		list := &q.sparse
		if list.Len() == 0 {
			list = &q.busy
		}
		f := list.Items()[0]
		list.Drop(1)
		if f.items.Len() == 0 {
			delete(q.flows, f.name)
			continue
		}
		item := f.items.Items()[0]
		f.items.Drop(1)
		q.items--
		q.busy.Add(f)
		q.tokens -= float64(send(item))
	}
}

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

const (
	// A commit of up to probeBytes takes about as long as the disk's queue.
	probeBytes = 64 << 10
	// The disk is congested while such commits take congestedTimes their best time, and congestedMin.
	congestedTimes = 3
	congestedMin   = 500 * time.Microsecond
	// congestedFor is how long that counts after the last of them.
	congestedFor = 100 * time.Millisecond
	// On a congested disk minDepth logs are fsynced at once, or so many that all have a turn in maxRounds.
	minDepth  = 3
	maxRounds = 4
)

// Congestion keeps a disk's queue short while the commits of quiet logs wait in it. Busy logs lose
// little by taking turns, because each then writes more at once. A disk that is slow even without
// a queue needs its parallel fsyncs, and keeps them. The zero value is an idle disk.
type Congestion struct {
	best, usual time.Duration // of small commits; usual is a moving average
	until       time.Time
}

// Committed notes a commit of so many bytes that has just ended.
func (c *Congestion) Committed(now time.Time, took time.Duration, bytes int64) {
	if bytes > probeBytes {
		return
	}
	if c.best == 0 || took < c.best {
		c.best = took
	}
	if c.usual += (took - c.usual) / 8; c.usual > max(congestedTimes*c.best, congestedMin) {
		c.until = now.Add(congestedFor)
	}
}

// Depth is how many of so many logs may be written and fsynced at once.
func (c *Congestion) Depth(now time.Time, logs int) int {
	if now.Before(c.until) {
		return max(minDepth, (logs+maxRounds-1)/maxRounds)
	}
	return logs
}

// Package serial runs functions one at a time. It lets code without an actor
// system drive state that is written for an actor.
package serial

import "sync"

// Queue runs functions in the order of their arrival. The zero value is ready.
type Queue struct {
	mu      sync.Mutex
	pending []func()
	running bool
}

// Do runs fn now if the queue is idle; otherwise the goroutine that is running
// the queue will. It never waits for another caller, so fn may call Do.
func (q *Queue) Do(fn func()) {
	q.mu.Lock()
	q.pending = append(q.pending, fn)
	if q.running {
		q.mu.Unlock()
		return
	}
	q.running = true
	for len(q.pending) > 0 {
		batch := q.pending
		q.pending = nil
		q.mu.Unlock()
		for _, fn := range batch {
			fn()
		}
		q.mu.Lock()
	}
	q.running = false
	q.mu.Unlock()
}

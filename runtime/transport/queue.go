package transport

import (
	"iter"
	"sync"

	"github.com/sluicehq/sluice/internal/task"
)

// queue passes items to one goroutine. It has no bound of its own: what is put
// in is bounded by who puts it.
type queue[T any] struct {
	mu     sync.Mutex
	items  []T
	busy   bool // the reader has taken items and is not back
	closed bool
	empty  []chan struct{} // closed when nothing is left
	wake   chan struct{}
}

func newQueue[T any]() *queue[T] { return &queue[T]{wake: make(chan struct{}, 1)} }

// put adds an item, unless the queue is closed.
func (q *queue[T]) put(item T) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return
	}
	q.items = append(q.items, item)
	if len(q.items) == 1 {
		task.Notify(q.wake)
	}
}

// all yields what waits, as often as something does, until the queue is closed
// and empty.
func (q *queue[T]) all() iter.Seq[[]T] {
	return func(yield func([]T) bool) {
		var before []T
		for {
			q.mu.Lock()
			clear(before)
			items, closed := q.items, q.closed
			q.items, q.busy = before[:0], len(items) > 0
			if len(items) == 0 {
				for _, c := range q.empty {
					close(c)
				}
				q.empty = nil
			}
			q.mu.Unlock()
			switch {
			case len(items) > 0:
				if !yield(items) {
					return
				}
				before = items
			case closed:
				return
			default:
				before = items
				<-q.wake
			}
		}
	}
}

// drained is closed when all that was put in before has been dealt with.
func (q *queue[T]) drained() <-chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	c := make(chan struct{})
	if q.closed || len(q.items) == 0 && !q.busy {
		close(c)
	} else {
		q.empty = append(q.empty, c)
	}
	return c
}

// close ends the queue when it is empty.
func (q *queue[T]) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	task.Notify(q.wake)
}

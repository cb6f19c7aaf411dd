package broker

import (
	"context"
	"sync"

	"github.com/sluicehq/sluice/internal/task"
)

// bell wakes a goroutine. It is made once, with the broker: others ring it before
// the goroutine has begun, and while it ends and begins anew.
type bell chan struct{}

func newBell() bell { return make(bell, 1) }

// ring has the goroutine look once more, however often it is called before.
func (b bell) ring() { task.Notify(b) }

// broadcast wakes all who wait, again and again.
type broadcast struct {
	mu sync.Mutex
	ch chan struct{}
}

// next is closed by the next wake.
func (b *broadcast) next() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ch == nil {
		b.ch = make(chan struct{})
	}
	return b.ch
}

func (b *broadcast) wake() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ch != nil {
		close(b.ch)
		b.ch = nil
	}
}

// until returns when done is true, which it asks after each wake; or the error of ctx.
func (b *broadcast) until(ctx context.Context, done func() bool) error {
	for next := b.next(); !done(); next = b.next() {
		select {
		case <-next:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

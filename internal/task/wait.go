package task

import (
	"context"
	"iter"
	"sync"
	"time"
)

// Receive returns the next value of c, or ctx.Err(). As in a select, either may win if both are ready.
func Receive[T any](ctx context.Context, c <-chan T) (value T, err error) {
	select {
	case value = <-c:
		return value, nil
	case <-ctx.Done():
		return value, ctx.Err()
	}
}

// Wait is Receive for a channel that only signals.
func Wait(ctx context.Context, c <-chan struct{}) error {
	_, err := Receive(ctx, c)
	return err
}

// WaitAtMost reports whether c signals within limit.
func WaitAtMost(c <-chan struct{}, limit time.Duration) bool {
	select {
	case <-c:
		return true
	case <-time.After(limit):
		return false
	}
}

// Reply returns what call hands to its callback, or ctx.Err(). The callback may be called once.
func Reply[T any](ctx context.Context, call func(done func(T))) (T, error) {
	answer := make(chan T, 1)
	call(func(value T) { answer <- value })
	return Receive(ctx, answer)
}

// Send sends value on c, or returns ctx.Err(). As in a select, either may win if both are ready.
func Send[T any](ctx context.Context, c chan<- T, value T) error {
	select {
	case c <- value:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Semaphore admits as many holders as its capacity.
type Semaphore chan struct{}

// Acquire takes a slot, or returns ctx.Err().
func (s Semaphore) Acquire(ctx context.Context) error { return Send(ctx, s, struct{}{}) }

// Release frees a slot.
func (s Semaphore) Release() { <-s }

// Ticks yields after each interval until done is closed. A slow loop misses ticks, as with time.Ticker.
func Ticks(done <-chan struct{}, interval time.Duration) iter.Seq[time.Time] {
	return ticks(done, interval, false)
}

// NowAndTicks is Ticks that first yields at once, even if done is closed.
func NowAndTicks(done <-chan struct{}, interval time.Duration) iter.Seq[time.Time] {
	return ticks(done, interval, true)
}

func ticks(done <-chan struct{}, interval time.Duration, atOnce bool) iter.Seq[time.Time] {
	return func(yield func(time.Time) bool) {
		ticker := time.NewTicker(interval)
		defer ticker.Stop()
		for more := !atOnce || yield(time.Now()); more; {
			select {
			case now := <-ticker.C:
				more = yield(now)
			case <-done:
				return
			}
		}
	}
}

// Notify wakes the goroutine that receives from c, and never blocks. With a buffer of one,
// no wake-up is lost, and several count as one.
func Notify(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Closed reports whether c is closed. Nothing may be sent on c.
func Closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// Broadcast wakes all who wait for a change. Unlike with sync.Cond, a wait can end with a context.
// It allocates only for a waiter. The zero value is ready.
type Broadcast struct {
	mu   sync.Mutex
	next chan struct{} // nil while nobody waits
}

// Next is closed by the next Wake. Call it before reading the state, or under the state's lock.
func (b *Broadcast) Next() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.next == nil {
		b.next = make(chan struct{})
	}
	return b.next
}

// Wake follows a change of the state. It does not block.
func (b *Broadcast) Wake() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.next != nil {
		close(b.next)
		b.next = nil
	}
}

// Until returns nil once done is true, which it asks now and after each Wake; or the error of ctx.
func (b *Broadcast) Until(ctx context.Context, done func() bool) error {
	for next := b.Next(); !done(); next = b.Next() {
		if err := Wait(ctx, next); err != nil {
			return err
		}
	}
	return nil
}

// UntilLocked is Until for state that mu guards. It takes mu for each call of done.
func (b *Broadcast) UntilLocked(ctx context.Context, mu *sync.Mutex, done func() bool) error {
	mu.Lock()
	for !done() {
		next := b.Next()
		mu.Unlock()
		if err := Wait(ctx, next); err != nil {
			return err
		}
		mu.Lock()
	}
	mu.Unlock()
	return nil
}

package task

import (
	"context"
	"sync"
)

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

package watched

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/task"
)

// Silence tells a store that hangs from one that is slow. The zero value is ready.
type Silence struct {
	mu sync.Mutex
	// due has, for each request in flight, the time by which its bytes should be sent.
	due map[*time.Time]struct{}
	// answered is when a request last succeeded, and written when a write did.
	answered, written time.Time
}

// begin notes a request that needs sending to pass its bytes.
func (s *Silence) begin(sending time.Duration) (done func(error)) {
	due := new(time.Now().Add(sending))
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.due == nil {
		s.due = map[*time.Time]struct{}{}
	}
	s.due[due] = struct{}{}
	return func(err error) {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.due, due)
		if err == nil {
			s.answered = time.Now()
		}
	}
}

func (s *Silence) noteWrite() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.written = time.Now()
}

// WrittenSince reports that a write has succeeded after t.
func (s *Silence) WrittenSince(t time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.written.After(t)
}

// length is for how long a request has been overdue while none has succeeded.
func (s *Silence) length() (longest time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for due := range s.due {
		longest = max(longest, time.Since(*due))
	}
	return min(longest, time.Since(s.answered))
}

// SilentError says for how long the store has not answered.
type SilentError time.Duration

func (e SilentError) Error() string {
	return fmt.Sprintf("the tier has not answered for %s", time.Duration(e).Round(100*time.Millisecond))
}

// Await returns the result of work, unless ctx ends or the store is silent for timeout. It then
// leaves work running: a mount that hangs ignores its context.
func (s *Silence) Await(ctx context.Context, timeout time.Duration, work func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	result := make(chan error, 1)
	task.Go(task.Logged(nil, "tier", func(err error) { result <- err }), func() { result <- work(ctx) })
	for wait := timeout; wait > 0; wait = timeout - s.length() {
		select {
		case err := <-result:
			return err
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(wait):
		}
	}
	return SilentError(timeout)
}

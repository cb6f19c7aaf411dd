package stall

import (
	"context"
	"fmt"
	"net"
	"net/http/httptrace"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/task"
)

// Error is the cause of a context that WithTimeout has ended. It matches context.DeadlineExceeded.
type Error struct{ After time.Duration }

func (e Error) Error() string { return fmt.Sprintf("no response within %v", e.After) }

// Timeout makes it a timeout for net.Error.
func (Error) Timeout() bool { return true }

// Unwrap returns context.DeadlineExceeded.
func (Error) Unwrap() error { return context.DeadlineExceeded }

// WithTimeout is context.WithTimeout for an HTTP request: the context ends, with an Error as
// its cause, once the request's connection has moved no bytes for timeout. Connecting counts
// as no progress. It works with any http.Transport, and covers reading the response.
func WithTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	var conn atomic.Pointer[net.Conn] // the latest
	conn.Store(new(net.Conn))
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(info httptrace.GotConnInfo) { conn.Store(&info.Conn) }})
	return WithProgress(ctx, timeout, Error{timeout}, func() uint64 { return Moved(*conn.Load()) })
}

// WithProgress returns a context that ends with cause once moved has returned the same count for timeout.
func WithProgress(ctx context.Context, timeout time.Duration, cause error, moved func() uint64) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	t := timer{moved: moved()}
	t.start(time.Now(), timeout)
	var mu sync.Mutex // guards wake until it is set
	var wake *time.Timer
	check := func() {
		mu.Lock()
		defer mu.Unlock()
		now := time.Now()
		switch {
		case ctx.Err() != nil:
		case t.check(now, moved()):
			wake.Reset(t.next(now).Sub(now))
		default:
			cancel(cause)
		}
	}
	mu.Lock()
	defer mu.Unlock()
	wake = time.AfterFunc(time.Until(t.next(time.Now())), task.Guard(task.Logged(nil, "timeout", cancel), check))
	return ctx, func() {
		cancel(nil)
		wake.Stop()
	}
}

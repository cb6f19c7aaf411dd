package stall

import (
	"context"
	"fmt"
	"net"
	"net/http/httptrace"
	"sync"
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
	ctx, cancel := context.WithCancelCause(ctx)
	w := &watch{ctx: ctx, cancel: cancel}
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	w.timer.start(now, timeout)
	w.wake = time.AfterFunc(w.timer.next(now).Sub(now), task.Guard(task.Logged(nil, "request timeout", cancel), w.check))
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: w.gotConn}), func() {
		cancel(nil)
		w.wake.Stop()
	}
}

// watch ends a context when its connection stalls.
type watch struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	wake   *time.Timer

	mu    sync.Mutex
	conn  net.Conn // the latest; nil before the first
	timer timer
}

func (w *watch) gotConn(info httptrace.GotConnInfo) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.conn = info.Conn
}

func (w *watch) check() {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	switch {
	case w.ctx.Err() != nil:
	case w.timer.check(now, Moved(w.conn)):
		w.wake.Reset(w.timer.next(now).Sub(now))
	default:
		w.cancel(Error{w.timer.timeout})
	}
}

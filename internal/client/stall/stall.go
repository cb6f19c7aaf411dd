// Package stall has timeouts that count only the time in which a connection moves no bytes.
// A fixed timeout fails a large request on a slow link, and fails it again at every retry.
//
// Progress is what the kernel reports: bytes received, and bytes that the peer has acknowledged.
// A Write that returns proves nothing, since a socket buffers minutes of a slow link.
// Where the kernel reports nothing, the timeouts are fixed ones.
package stall

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http/httptrace"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/internal/task"
)

// Progress is read checksPerTimeout times in a timeout, and at least every maxCheckGap.
// A stall is noticed at most one check late.
const (
	checksPerTimeout = 8
	maxCheckGap      = 2 * time.Second
)

// timer is a timeout that starts again whenever a count of bytes has changed.
type timer struct {
	timeout time.Duration
	expires time.Time
	moved   uint64    // at the last check
	movedAt time.Time // the check that last saw it change
}

func (t *timer) start(now time.Time, timeout time.Duration) {
	t.timeout = timeout
	t.expires = now.Add(timeout)
}

// check takes the current count, and reports whether there is time left.
func (t *timer) check(now time.Time, moved uint64) bool {
	if moved != t.moved && t.timeout > 0 {
		t.moved = moved
		t.movedAt = now
		t.expires = now.Add(t.timeout)
	}
	return now.Before(t.expires)
}

// next is when to check again.
func (t *timer) next(now time.Time) time.Time {
	if soon := now.Add(min(t.timeout/checksPerTimeout, maxCheckGap)); soon.Before(t.expires) {
		return soon
	}
	return t.expires
}

// receivedStep is less than a full TCP segment, which is the least that a slow link delivers at once.
// A server that hangs and keeps its response alive with a few bytes stays below it.
const receivedStep = 512

// Moved returns a count that changes whenever conn receives receivedStep bytes or its peer acknowledges any.
// It looks through wrappers that have a NetConn method, as tls.Conn does. It is 0 if unknown.
func Moved(conn net.Conn) uint64 {
	if counting, ok := unwrap[interface{ Moved() uint64 }](conn); ok {
		return counting.Moved()
	}
	socket, ok := unwrap[syscall.Conn](conn)
	if !ok {
		return 0
	}
	c := countsOf(socket)
	return c.acked + c.received/receivedStep
}

// counts are what the kernel knows of a TCP socket.
type counts struct {
	acked, received uint64 // bytes
	backlog         bool   // more than a segment is not acknowledged
}

func countsOf(socket syscall.Conn) (c counts) {
	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { c = readCounts(int(fd)) }) // fails once it is closed
	}
	return c
}

// unwrap returns the outermost layer of conn that is a T.
func unwrap[T any](conn net.Conn) (T, bool) {
	for {
		found, ok := conn.(T)
		wrapper, wraps := conn.(interface{ NetConn() net.Conn })
		if ok || !wraps {
			return found, ok
		}
		conn = wrapper.NetConn()
	}
}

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

// A server gives a client StepTime for each StepBytes of a request, which is one TLS record.
// That is 2 kbit/s. It cannot wait for any trickle, since the request holds its memory.
const (
	StepBytes = 16 << 10
	StepTime  = time.Minute
)

// NewReader is for a server that reads a request from in. It sets the read deadline of the
// connection StepTime ahead, now and after each StepBytes. The caller clears it.
func NewReader(in io.Reader, setDeadline func(time.Time) error) io.Reader {
	r := &reader{in: in, setDeadline: setDeadline}
	r.renew()
	return r
}

type reader struct {
	in          io.Reader
	setDeadline func(time.Time) error
	read        int // since the deadline was set
}

func (r *reader) renew() {
	r.read = 0
	_ = r.setDeadline(time.Now().Add(StepTime)) // a closed connection fails the read
}

func (r *reader) Read(p []byte) (int, error) {
	n, err := r.in.Read(p)
	r.read += n
	if r.read >= StepBytes && err == nil {
		r.renew()
	}
	return n, err
}

// Interruptible makes r end with ctx, however far a few compressed bytes expand.
func Interruptible(ctx context.Context, r io.Reader) io.Reader { return interruptible{ctx, r} }

type interruptible struct {
	ctx context.Context
	r   io.Reader
}

func (i interruptible) Read(p []byte) (int, error) {
	if err := i.ctx.Err(); err != nil {
		return 0, err
	}
	return i.r.Read(p)
}

// Uploads measures the progress of large writes on connections that carry other traffic too.
// Heartbeats and retries of small requests move bytes for ever, but leave no backlog in a socket.
// The zero value is ready, and it is safe for concurrent use.
type Uploads struct {
	mu    sync.Mutex
	acked map[syscall.Conn]uint64 // at the last call of Sent
	sent  uint64
}

// Add begins to watch conn, if it is a socket.
func (u *Uploads) Add(conn net.Conn) {
	socket, ok := unwrap[syscall.Conn](conn)
	if !ok {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.acked == nil {
		u.acked = map[syscall.Conn]uint64{}
	}
	u.acked[socket] = countsOf(socket).acked
}

// Remove forgets conn.
func (u *Uploads) Remove(conn net.Conn) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if socket, ok := unwrap[syscall.Conn](conn); ok {
		delete(u.acked, socket)
	}
}

// Sent returns a count that has grown, since the last call, by the bytes acknowledged on those
// connections that have more to send now.
func (u *Uploads) Sent() uint64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	for socket, before := range u.acked {
		now := countsOf(socket)
		if now.backlog && now.acked > before {
			u.sent += now.acked - before
		}
		u.acked[socket] = now.acked
	}
	return u.sent
}

// Package stall has timeouts that count only the time in which a connection moves no bytes.
// A fixed timeout fails a large request on a slow link, and fails it again at every retry.
//
// Progress is what the kernel reports: bytes received, and bytes that the peer has acknowledged.
// A Write that returns proves nothing, since a socket buffers minutes of a slow link.
// Where the kernel reports nothing, the timeouts are fixed ones.
package stall

import (
	"net"
	"syscall"
	"time"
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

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

// checksPerTimeout is how often progress is read, so a stall is noticed at most an eighth late.
const checksPerTimeout = 8

// timer is a timeout that starts again whenever a count of bytes has changed.
type timer struct {
	timeout time.Duration
	expires time.Time
	moved   uint64 // at the last check
}

func (t *timer) start(now time.Time, timeout time.Duration) {
	t.timeout = timeout
	t.expires = now.Add(timeout)
}

// check takes the current count, and reports whether there is time left.
func (t *timer) check(now time.Time, moved uint64) bool {
	if moved != t.moved && t.timeout > 0 {
		t.moved = moved
		t.expires = now.Add(t.timeout)
	}
	return now.Before(t.expires)
}

// next is when to check again.
func (t *timer) next(now time.Time) time.Time {
	if soon := now.Add(t.timeout / checksPerTimeout); soon.Before(t.expires) {
		return soon
	}
	return t.expires
}

// Moved returns a count that changes whenever conn receives bytes or its peer acknowledges some.
// It looks through wrappers that have a NetConn method, as tls.Conn does. It is 0 if unknown.
func Moved(conn net.Conn) uint64 {
	for {
		switch c := conn.(type) {
		case interface{ Moved() uint64 }:
			return c.Moved()
		case interface{ NetConn() net.Conn }:
			conn = c.NetConn()
		case syscall.Conn:
			var moved uint64
			if raw, err := c.SyscallConn(); err == nil {
				_ = raw.Control(func(fd uintptr) { moved = movedBySocket(int(fd)) }) // fails once it is closed
			}
			return moved
		default:
			return 0
		}
	}
}

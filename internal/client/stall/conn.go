package stall

import (
	"context"
	"errors"
	"net"
	"os"
	"sync"
	"time"
)

// Conn is a connection whose deadlines move. A deadline that is set d ahead passes once no
// bytes have moved in either direction for d. One in the past interrupts at once, as usual.
//
// It belongs below TLS, which does not survive a write that has timed out.
type Conn struct {
	net.Conn
	read, write deadline
}

// NewConn wraps a TCP connection.
func NewConn(conn net.Conn) *Conn {
	c := &Conn{Conn: conn}
	c.read.arm = conn.SetReadDeadline
	c.write.arm = conn.SetWriteDeadline
	return c
}

// Dialer returns a function that dials a Conn within timeout, or without one if that is 0.
func Dialer(timeout time.Duration) func(ctx context.Context, network, address string) (net.Conn, error) {
	dialer := &net.Dialer{Timeout: timeout}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dialer.DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return NewConn(conn), nil
	}
}

// LastMoved is when a waiting Read of the Conn in conn last saw progress, or the zero time.
func LastMoved(conn net.Conn) time.Time {
	c, ok := unwrap[*Conn](conn)
	if !ok {
		return time.Time{}
	}
	c.read.mu.Lock()
	defer c.read.mu.Unlock()
	return c.read.timer.movedAt
}

// NetConn returns the wrapped connection.
func (c *Conn) NetConn() net.Conn { return c.Conn }

// Read implements net.Conn.
func (c *Conn) Read(p []byte) (int, error) {
	for {
		n, err := c.Conn.Read(p)
		if !c.read.extend(c.Conn, err) {
			return n, err
		}
		if n > 0 {
			return n, nil
		}
	}
}

// Write implements net.Conn.
func (c *Conn) Write(p []byte) (written int, err error) {
	for {
		n, err := c.Conn.Write(p[written:])
		written += n
		if !c.write.extend(c.Conn, err) {
			return written, err
		}
	}
}

// SetDeadline implements net.Conn.
func (c *Conn) SetDeadline(t time.Time) error {
	if err := c.read.set(t); err != nil {
		return err
	}
	return c.write.set(t)
}

// SetReadDeadline implements net.Conn.
func (c *Conn) SetReadDeadline(t time.Time) error { return c.read.set(t) }

// SetWriteDeadline implements net.Conn.
func (c *Conn) SetWriteDeadline(t time.Time) error { return c.write.set(t) }

// deadline is that of one direction. The socket's own deadline is the time of the next check.
type deadline struct {
	arm func(time.Time) error

	mu    sync.Mutex
	none  bool
	timer timer
}

func (d *deadline) set(t time.Time) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.none = t.IsZero()
	if d.none {
		return d.arm(t)
	}
	now := time.Now()
	d.timer.start(now, max(t.Sub(now), 0))
	return d.arm(d.timer.next(now))
}

// extend reports whether err is only the time for a check, and the operation is to go on.
func (d *deadline) extend(conn net.Conn, err error) bool {
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.none { // it was lifted just now
		return d.arm(time.Time{}) == nil
	}
	now := time.Now()
	return d.timer.check(now, Moved(conn)) && d.arm(d.timer.next(now)) == nil
}

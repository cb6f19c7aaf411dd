package transport

import (
	"bytes"
	"context"
	"errors"
	"net"
	"sync/atomic"
	"time"
)

const (
	dialMax = 2 * time.Second // name lookup and TCP handshake
	// greetingMax bounds a server's first line, which the client library buffers whole.
	greetingMax = 1 << 20
)

var errNoGreeting = errors.New("not a NATS server: its first line exceeds 1 MiB")

// dialer opens the sockets to an external NATS server. The client library cannot
// interrupt a handshake, so abort closes the sockets under it.
type dialer struct {
	ctx   context.Context
	abort context.CancelFunc
	used  atomic.Bool // false after a failure means that the options or the URL are invalid
}

func newDialer() *dialer {
	ctx, abort := context.WithCancel(context.Background())
	return &dialer{ctx: ctx, abort: abort}
}

// laneDialer dials for one client, which has one socket at a time.
type laneDialer struct {
	*dialer
	last net.Conn
}

// Dial implements nats.CustomDialer.
func (d *laneDialer) Dial(network, address string) (net.Conn, error) {
	d.used.Store(true)
	if d.last != nil {
		_ = d.last.Close() // the library leaves it open if a reconnect's handshake failed
	}
	c, err := (&net.Dialer{Timeout: dialMax}).DialContext(d.ctx, network, address)
	if err != nil {
		return nil, err
	}
	d.last = &serverConn{Conn: c, release: context.AfterFunc(d.ctx, func() { _ = c.Close() })}
	return d.last, nil
}

type serverConn struct {
	net.Conn
	release func() bool
	greeted bool // a line feed has arrived
	read    int  // bytes before that
}

func (c *serverConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if !c.greeted {
		c.greeted = bytes.IndexByte(b[:n], '\n') >= 0
		if c.read += n; c.read > greetingMax {
			return 0, errNoGreeting
		}
	}
	return n, err
}

func (c *serverConn) Close() error {
	c.release()
	return c.Conn.Close()
}

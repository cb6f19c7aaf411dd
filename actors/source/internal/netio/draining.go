package netio

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"time"
)

const (
	// drainLinger is how long a drained connection waits for data that is still in flight.
	drainLinger = 150 * time.Millisecond
	// drainRecheck follows a timeout, which on a busy machine does not prove that there is no data.
	drainRecheck = 10 * time.Millisecond
	// drainBytesMax exceeds Linux's default limits for the socket buffers of both ends.
	drainBytesMax = 48 << 20
)

// drainingConn is a connection that, once run has ended, reads what the sender has sent and
// then reports EOF. One goroutine reads it.
type drainingConn struct {
	*net.TCPConn
	run    context.Context
	server *TCPServer

	bytes    int       // read since run ended
	caughtUp time.Time // when such a read first emptied the socket
	drained  bool
}

// begin bounds the read under way, and sends a FIN so that the sender can reconnect.
// Both fail only on a closed connection.
func (c *drainingConn) begin() {
	_ = c.SetReadDeadline(time.Now().Add(drainLinger))
	_ = c.CloseWrite()
}

func (c *drainingConn) Read(b []byte) (int, error) {
	if c.drained {
		return 0, io.EOF
	}
	if c.run.Err() != nil {
		_ = c.SetReadDeadline(time.Now().Add(drainLinger))
	}
	n, err := c.TCPConn.Read(b)
	if c.run.Err() == nil {
		return n, err
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		_ = c.SetReadDeadline(time.Now().Add(drainRecheck))
		n, err = c.TCPConn.Read(b)
	}
	c.note(n, n < len(b))
	return n, err
}

// note decides whether a read of n bytes was the last. A sender may never stop by itself.
func (c *drainingConn) note(n int, emptied bool) {
	c.bytes += n
	switch {
	case c.bytes > drainBytesMax:
		c.drained = true
		c.server.Counters.Lost.Add(1)
		c.server.Log.Warn("a sender goes on sending to a stopping source; the rest is lost", "peer", c.RemoteAddr().String())
	case !emptied:
	case c.caughtUp.IsZero():
		c.caughtUp = time.Now()
	default:
		c.drained = time.Since(c.caughtUp) >= drainLinger
	}
}

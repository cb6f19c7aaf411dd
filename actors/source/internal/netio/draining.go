package netio

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/actors/internal/finish"
)

const (
	// drainLinger is how long a drained connection waits for data that is still in flight.
	drainLinger = 150 * time.Millisecond
	// drainRecheck follows a timeout, which on a busy machine does not prove that there is no data.
	drainRecheck = 10 * time.Millisecond
	// senderBufferBytes exceeds Linux's default limit for a send buffer.
	senderBufferBytes = 5 << 20
)

// drainingConn is a connection that, once run has ended, reads what the sender has sent and
// then reports EOF. One goroutine reads it.
type drainingConn struct {
	*net.TCPConn
	run    context.Context
	server *TCPServer

	bytes    int       // read since run ended
	bytesMax int       // what the buffers of both ends could hold then
	caughtUp time.Time // when such a read first emptied the socket
	drained  bool
	inLine   bool      // the last read ended within a line
	lineDue  time.Time // until when the rest of that line is waited for
}

// begin bounds the read under way, and sends a FIN so that the sender can reconnect.
// Both fail only on a closed connection.
func (c *drainingConn) begin() {
	_ = c.SetReadDeadline(time.Now().Add(drainLinger))
	_ = c.CloseWrite()
}

func (c *drainingConn) Read(b []byte) (int, error) {
	if c.drained {
		return c.finishLine(b)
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
	c.inLine = n > 0 && b[n-1] != '\n'
	c.lineDue = time.Now().Add(drainLinger)
	return n, err
}

// finishLine reads on to a newline, until lineDue, so that the last event is whole.
func (c *drainingConn) finishLine(b []byte) (int, error) {
	if !c.inLine {
		return 0, io.EOF
	}
	_ = c.SetReadDeadline(c.lineDue) // the reader may have set its own
	n, err := c.TCPConn.Read(b)
	if end := bytes.LastIndexByte(b[:n], '\n'); end >= 0 {
		n, c.inLine = end+1, false
	}
	return n, err
}

// note decides whether a read of n bytes was the last. A sender may never stop by itself.
func (c *drainingConn) note(n int, emptied bool) {
	if c.bytesMax == 0 {
		c.bytesMax = n + c.receiveBufferBytes() + senderBufferBytes
	}
	c.bytes += n
	switch {
	case c.bytes > c.bytesMax:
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

// cutOff closes the connection. If the source's time to stop is over, unread input counts as a loss.
func (c *drainingConn) cutOff() {
	if finish.Context(c.run).Err() != nil && c.hasUnread() {
		c.server.Counters.Lost.Add(1)
		c.server.Log.Warn("source stopped before it had read all that a sender had sent; the rest is lost", "peer", c.RemoteAddr().String())
	}
	_ = c.Close()
}

func (c *drainingConn) hasUnread() bool {
	n := 0
	if raw, err := c.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { n, _, _ = syscall.Recvfrom(int(fd), make([]byte, 1), syscall.MSG_PEEK) }) // the socket does not block
	}
	return n > 0
}

// receiveBufferBytes is 0 for a closed connection.
func (c *drainingConn) receiveBufferBytes() (size int) {
	if raw, err := c.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { size, _ = syscall.GetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF) })
	}
	return size
}

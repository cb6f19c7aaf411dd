package netio

import (
	"context"
	"errors"
	"math/bits"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/membudget"
	"github.com/sluicehq/sluice/persistence/record"
)

const (
	// ShortLineBytes of an unfinished line are any connection's without asking.
	ShortLineBytes = 64 << 10
	// longLinesBytes is what longer ones share. One at a time may exceed it; see membudget.Pool.
	longLinesBytes = 64 << 20
	// stallMax is how long a line that does not double in length may keep others waiting.
	stallMax = 30 * time.Second
	// stallCheck is how often a silent connection with a long line looks whether others wait.
	stallCheck = time.Second
)

// longLines is shared by all sources of the process.
var longLines = membudget.NewPool(longLinesBytes)

var (
	// ErrStalled asks a reader to give up its unfinished line.
	ErrStalled = errors.New("the rest of a long line has not come for 30 s, and other senders wait for its memory")
	// ErrLate says that nothing came by the time that the reader named.
	ErrLate = errors.New("no data yet")
)

// LineConn reads a connection whose unfinished line is kept in memory. While the long lines of
// other connections use that up, it does not read, so that the line stays whole. Short lines
// never wait. One goroutine uses it.
type LineConn struct {
	conn      net.Conn
	lease     membudget.Lease
	heldBytes int64     // of lease
	grownAt   time.Time // when heldBytes last rose
}

// NewLineConn is followed by Release.
func NewLineConn(conn net.Conn) *LineConn { return &LineConn{conn: conn, lease: longLines.Lease()} }

// Release gives the memory back.
func (c *LineConn) Release() { c.lease.Release() }

// Reserve waits until a line that has so many bytes may grow. It fails as a closed connection
// does if ctx ends first.
func (c *LineConn) Reserve(ctx context.Context, lineBytes int) error {
	var want int64
	if lineBytes > ShortLineBytes {
		want = 2 << bits.Len(uint(lineBytes)) // its buffer doubles
	}
	switch {
	case want < c.heldBytes:
		c.lease.Resize(want)
	case want > c.heldBytes:
		if !c.lease.Wait(want-c.heldBytes, ctx.Done()) {
			return net.ErrClosed
		}
		c.grownAt = time.Now()
	}
	c.heldBytes = want
	return nil
}

// ReadBy reads into b. Unless due is zero, it fails with ErrLate then. The connection stays
// usable after ErrLate and ErrStalled.
func (c *LineConn) ReadBy(b []byte, due time.Time) (int, error) {
	for c.heldBytes > 0 || !due.IsZero() {
		now := time.Now()
		if now.Sub(c.grownAt) >= stallMax && c.lease.Starves() {
			return 0, ErrStalled
		}
		if !due.IsZero() && !now.Before(due) {
			return 0, ErrLate
		}
		deadline := now.Add(stallCheck)
		if !due.IsZero() && due.Before(deadline) {
			deadline = due
		}
		_ = c.conn.SetReadDeadline(deadline) // a closed connection fails the read
		n, err := c.conn.Read(b)
		_ = c.conn.SetReadDeadline(time.Time{})
		// An earlier timeout is that of a stopping source, which ends the connection.
		if !errors.Is(err, os.ErrDeadlineExceeded) || time.Now().Before(deadline) {
			return n, err
		}
		if n > 0 {
			return n, nil
		}
	}
	return c.conn.Read(b)
}

// Budget bounds the memory of all that a source's clients send at the same time, so
// that many slow ones together do not take all there is.
type Budget struct {
	used  atomic.Int64 // bytes
	Max   int64
	Small int64 // slabs up to this size are filled in any case
}

// Charged is a slab whose memory is counted while a client fills it.
type Charged struct {
	*record.Slab
	Budget *Budget
	bytes  int64
}

// Tail is nil when the slab has to grow and there is no memory left.
func (c *Charged) Tail(n int) []byte {
	free := c.Slab.Tail(n)
	size := int64(c.Size())
	if size == c.bytes {
		return free
	}
	used := c.Budget.used.Add(size - c.bytes)
	c.bytes = size
	if size > c.Budget.Small && used > c.Budget.Max {
		return nil
	}
	return free
}

// Settle gives the memory back to the budget.
func (c *Charged) Settle() { c.Budget.used.Add(-c.bytes) }

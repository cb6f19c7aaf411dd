package kafka

import (
	"errors"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/sluicehq/sluice/internal/client/stall"
)

// A client that moves less than stallBytes in stallWindow is stalled. That costs
// it the connection only if it holds memory for which others are waiting.
const (
	stallWindow = 2 * time.Second
	stallBytes  = 64 << 10
)

var errStalled = errors.New("stalled while holding memory that other clients wait for")

// transfer is the progress of one frame on a socket.
type transfer struct {
	deadline time.Time // of the whole frame
	window   time.Time // when the current stallWindow ends
	moved    int64     // bytes in it
	// A frame that is overdue goes on while each stall.StepBytes of it take less than step.
	step    time.Duration
	stepped int64 // plus moved: the bytes of the current step
}

// transferOf begins a frame of n bytes.
func (l Limits) transferOf(n int) transfer {
	now := time.Now()
	return transfer{deadline: now.Add(l.allowance(n)), window: now.Add(stallWindow), step: l.Frame}
}

// excuse does not count a wait for memory against the client.
func (t *transfer) excuse(waited time.Duration) {
	t.deadline, t.window = t.deadline.Add(waited), t.window.Add(waited)
}

// due is when check has to be called next.
func (t *transfer) due() time.Time {
	if t.deadline.Before(t.window) {
		return t.deadline
	}
	return t.window
}

// check returns why the transfer must end, if it must.
func (t *transfer) check(starves func() bool) error {
	now := time.Now()
	if t.stepped+t.moved >= stall.StepBytes {
		t.stepped = -t.moved
		if next := now.Add(t.step); next.After(t.deadline) {
			t.deadline = next
		}
	}
	switch {
	case !now.Before(t.deadline):
		return os.ErrDeadlineExceeded
	case now.Before(t.window):
		return nil
	case t.moved < stallBytes && starves():
		return errStalled
	}
	t.stepped += t.moved
	t.window, t.moved = now.Add(stallWindow), 0
	return nil
}

// frameReader reads the body of a request, and notices a client that stalls.
type frameReader struct {
	transfer
	request *request
	left    int64 // bytes of the frame that are not charged yet
}

func (f *frameReader) arm() { f.request.conn.deadline(time.Until(f.due())) }

func (f *frameReader) Read(p []byte) (int, error) {
	c := f.request.conn
	for {
		n, err := c.in.Read(p)
		f.moved += int64(n)
		if err == nil || !errors.Is(err, os.ErrDeadlineExceeded) || c.draining() {
			return n, err
		}
		if err := f.check(f.request.held.Starves); err != nil {
			return n, err
		}
		if f.arm(); n > 0 {
			return n, nil
		}
	}
}

// charge takes memory for the next n bytes. When memory is short it waits once
// for all the rest: frames that each wait for one more step would block each other.
func (f *frameReader) charge(n int64) error {
	r := f.request
	if f.left == 0 {
		return nil
	}
	began := time.Now()
	if r.key != produceKey && r.charged == 0 {
		r.conn.awaitOwnRequests()
	}
	taken, err := r.conn.charge(r, n, f.left)
	f.left -= taken
	if waited := time.Since(began); waited > time.Millisecond {
		f.excuse(waited)
		f.arm()
	}
	return err
}

// awaitOwnRequests stops a client from pipelining while the requests pool is half
// full and its earlier requests hold some of it.
func (c *conn) awaitOwnRequests() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for !c.closed && !c.drain && len(c.queue) > 1 && c.memory > connAllowance {
		if pool := c.server.memory.requests.Stats(); pool.Used < pool.Limit/2 {
			return
		}
		c.room.Wait()
	}
}

// starvesOthers reports whether unsent responses or their requests hold memory
// that other clients wait for.
func (c *conn) starvesOthers() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range c.queue {
		if r.held.Starves() || r.reserved.Starves() {
			return true
		}
	}
	return c.unsent.Starves()
}

// What the kernel may queue for a socket beyond what is in flight.
const (
	unsentMin   = 16 << 10
	unsentMax   = 128 << 10
	unsentShare = 4096 // of the budget
)

func unsentLimit(budget int64) int { return int(min(max(budget/unsentShare, unsentMin), unsentMax)) }

// limitUnsent keeps a stalled consumer from pinning a send buffer of up to 4 MiB,
// which a cgroup counts as the node's memory.
func limitUnsent(socket net.Conn, budget int64) {
	unsent := unsentLimit(budget)
	tcp, ok := socket.(*net.TCPConn)
	if !ok {
		return
	}
	if raw, err := tcp.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { // best effort: not every kernel has the option
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, unsent)
		})
	}
}

// Package stalltest has slow links for tests.
package stalltest

import (
	"context"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/task"
)

const (
	// A small buffer and segments make the proxy acknowledge bytes about as it passes them on.
	bufferBytes  = 8 << 10
	segmentBytes = 1400
)

// Proxy is a TCP proxy on loopback that limits the rate of each connection in each direction.
type Proxy struct {
	// Addr is where it listens.
	Addr string
	// Up and Down are the rates to and from the target in bytes a second. 0 is no limit.
	Up, Down atomic.Int64
	// Frozen stops all bytes, and leaves the connections open.
	Frozen atomic.Bool
	// Sent counts the bytes to the target, and Conns the connections.
	Sent, Conns atomic.Int64
}

// NewProxy starts a proxy to target that sends up bytes a second, until the test ends.
func NewProxy(t testing.TB, target string, up int64) *Proxy {
	t.Helper()
	config := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) {
			_ = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, bufferBytes)
			_ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_MAXSEG, segmentBytes)
		})
	}}
	listener, err := config.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &Proxy{Addr: listener.Addr().String()}
	p.Up.Store(up)
	ctx, cancel := context.WithCancel(context.Background())
	var all task.Group
	all.Start(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			p.Conns.Add(1)
			all.Start(func() { p.serve(ctx, client, target) })
		}
	})
	t.Cleanup(func() {
		cancel()
		_ = listener.Close()
		all.Wait()
	})
	return p
}

func (p *Proxy) serve(ctx context.Context, client net.Conn, target string) {
	defer func() { _ = client.Close() }()
	server, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	ctx, end := context.WithCancel(ctx)
	var both task.Group
	both.Start(func() {
		defer end()
		p.pass(ctx, server, client, &p.Up, &p.Sent)
	})
	both.Start(func() {
		defer end()
		p.pass(ctx, client, server, &p.Down, new(atomic.Int64))
	})
	<-ctx.Done()
	_ = client.Close()
	_ = server.Close()
	both.Wait()
}

func (p *Proxy) pass(ctx context.Context, to, from net.Conn, rate, count *atomic.Int64) {
	buf := make([]byte, bufferBytes/2)
	var due time.Time
	for {
		n, err := from.Read(buf)
		for p.Frozen.Load() && ctx.Err() == nil {
			time.Sleep(10 * time.Millisecond)
		}
		if r := rate.Load(); r > 0 {
			if time.Since(due) > 10*time.Millisecond { // idle, rather than a sleep that was too long
				due = time.Now()
			}
			due = due.Add(time.Duration(n) * time.Second / time.Duration(r))
			time.Sleep(time.Until(due))
		}
		count.Add(int64(n))
		if _, failed := to.Write(buf[:n]); failed != nil || err != nil {
			return
		}
	}
}

// Behind puts a Proxy in front of a server that tells clients its own address. The result is
// listener, with the address of the proxy.
func Behind(t testing.TB, listener net.Listener, up int64) net.Listener {
	t.Helper()
	addr, err := net.ResolveTCPAddr("tcp", NewProxy(t, listener.Addr().String(), up).Addr)
	if err != nil {
		t.Fatal(err)
	}
	return proxied{listener, addr}
}

type proxied struct {
	net.Listener
	addr net.Addr
}

func (p proxied) Addr() net.Addr { return p.addr }

package httpauth

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/audit"
	"github.com/sluicehq/sluice/runtime/internal/security/certs"
)

// Listen wraps a TCP listener for an http.Server that has ConnContext and a read timeout.
// With TLS the port takes plain HTTP too, so that local programs and probes keep working
// and others get an answer that they can read. It bounds the connections; see [connections].
func (g *Guard) Listen(l net.Listener) net.Listener { return listener{l, g, newConnections()} }

type listener struct {
	net.Listener
	guard *Guard
	open  *connections
}

func (l listener) Accept() (net.Conn, error) {
	raw, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	p := &peer{public: !isLoopback(l.Addr()), loopback: isLoopback(raw.LocalAddr()) && isLoopback(raw.RemoteAddr()), uid: notLocal}
	p.host, _, _ = net.SplitHostPort(raw.RemoteAddr().String())
	if p.loopback {
		p.uid = owner(raw)
	}
	p.hasRole = new(atomic.Bool)
	c := &conn{Conn: raw, guard: l.guard, peer: p, open: l.open, client: p.client()}
	if evicted := l.open.add(c); evicted != nil {
		_ = evicted.Conn.Close() // the socket, since closing TLS may wait for the client
	}
	return c, nil
}

func isLoopback(a net.Addr) bool {
	tcp, ok := a.(*net.TCPAddr)
	return ok && tcp.IP.IsLoopback()
}

// conn starts TLS at its first read, if the client does. Deadlines go to the socket.
type conn struct {
	net.Conn
	guard  *Guard
	peer   *peer
	open   *connections
	client string // see peer.client

	started sync.Once
	in      io.Reader // nil if the start failed
	tls     atomic.Pointer[tls.Conn]
	untrack atomic.Pointer[func()] // of certs.Server.Track
}

const (
	handshakeRecord  = 22 // the first byte of a ClientHello
	handshakeTimeout = 5 * time.Second
)

func (c *conn) Read(b []byte) (int, error) {
	if c.started.Do(c.start); c.in == nil {
		return 0, io.EOF // which net/http does not answer
	}
	return c.in.Read(b)
}

func (c *conn) start() {
	g := c.guard
	if g.TLS == nil {
		c.in = c.Conn
		return
	}
	first := make([]byte, 1)
	if _, err := io.ReadFull(c.Conn, first); err != nil {
		return
	}
	whole := io.MultiReader(bytes.NewReader(first), c.Conn)
	if first[0] != handshakeRecord {
		c.in = whole
		return
	}
	secure := tls.Server(replayed{c.Conn, whole}, g.TLS.Config())
	_ = c.SetWriteDeadline(time.Now().Add(handshakeTimeout)) // the handshake reports a closed socket
	principal, err := g.TLS.Handshake(secure)
	_ = c.SetWriteDeadline(time.Time{})
	login := audit.Event{Type: audit.Login, OK: err == nil, Principal: principal, Host: c.peer.host, Listener: Listener, Mechanism: "TLS"}
	if failure, ok := errors.AsType[*certs.Failure](err); ok && failure.Refusal() {
		if login.Detail = string(failure.Reason) + ": " + failure.Error(); failure.Subject != "" {
			login.Principal = security.User(failure.Subject)
		}
		g.FailedLogins.Add(1)
		g.Audit.Record(login)
	}
	if err != nil {
		return
	}
	untrack, err := g.TLS.Track(secure, func(why error) {
		_ = c.Conn.Close() // the socket, since closing TLS may wait for the client
		g.Audit.Record(audit.Event{
			Type: audit.Denial, Principal: principal, Host: login.Host, Listener: Listener, Mechanism: "TLS", Detail: "closed the connection: " + why.Error(),
		})
	})
	if err != nil {
		return
	}
	c.untrack.Store(&untrack)
	if principal != security.Anonymous {
		c.peer.certified = principal
		g.Audit.Record(login)
	}
	c.in, c.peer.tls = secure, true
	c.tls.Store(secure)
}

// stream is what carries HTTP.
func (c *conn) stream() net.Conn {
	if secure := c.tls.Load(); secure != nil {
		return secure
	}
	return c.Conn
}

func (c *conn) Write(b []byte) (int, error) { return c.stream().Write(b) }

func (c *conn) Close() error {
	defer c.open.remove(c)
	if untrack := c.untrack.Load(); untrack != nil {
		(*untrack)()
	}
	return c.stream().Close()
}

// CloseWrite lets net/http deliver a refusal before it drops a request that it has not read.
func (c *conn) CloseWrite() error {
	if half, ok := c.stream().(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

// replayed is a connection whose first byte has been looked at.
type replayed struct {
	net.Conn
	in io.Reader
}

func (r replayed) Read(b []byte) (int, error) { return r.in.Read(b) }

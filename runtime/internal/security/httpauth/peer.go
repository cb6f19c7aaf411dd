package httpauth

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/peeruid"
)

// peer is what a connection says about its client. Only the goroutine that serves the
// connection uses it, except for hasRole.
type peer struct {
	host     string
	trusted  bool // access was checked elsewhere: by the socket's mode, or by an embedder
	loopback bool
	// public says that the listener is not bound to loopback. The client's address cannot
	// tell: a local user may connect to loopback from any of the machine's addresses.
	public bool
	uid    func() (uint32, error)

	tls       bool
	certified security.Principal // by a client certificate
	loggedIn  security.Principal // by the latest Authorization header
	hasRole   *atomic.Bool       // a request came from a reader or an admin; nil unless from Listen
}

type peerKey struct{}

func notLocal() (uint32, error) { return 0, errors.New("the client does not connect from loopback") }

// ConnContext is for the http.Server of a listener from Listen, or of the node's Unix socket.
func ConnContext(ctx context.Context, c net.Conn) context.Context {
	p := &peer{uid: notLocal}
	switch c := c.(type) {
	case *conn:
		p = c.peer
	case *net.UnixConn:
		p.host, p.trusted, p.uid = "socket", true, owner(c)
	}
	return context.WithValue(ctx, peerKey{}, p)
}

// Trusted marks requests whose access the program that embeds the node has checked.
func Trusted(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p := &peer{host: r.RemoteAddr, trusted: true, uid: notLocal}
		next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), peerKey{}, p)))
	})
}

// RemoteTLS reports whether r came over TLS from another machine.
func RemoteTLS(r *http.Request) bool {
	p := peerOf(r)
	return p.tls && !p.loopback
}

func peerOf(r *http.Request) *peer {
	if p, ok := r.Context().Value(peerKey{}).(*peer); ok {
		return p
	}
	return &peer{uid: notLocal}
}

func owner(c net.Conn) func() (uint32, error) {
	return sync.OnceValues(func() (uint32, error) { return peeruid.Of(c) })
}

// private reports whether nobody on the network can read the connection.
func (p *peer) private() bool { return p.tls || p.loopback }

// localPrincipal has a type of its own, so that no Kafka user can have its name.
func (p *peer) localPrincipal() security.Principal {
	if uid, err := p.uid(); err == nil {
		return security.Principal(fmt.Sprint("Unix:", uid))
	}
	return "Unix:unknown"
}

// firstLogin tells a login from the header's repetition in a connection's later requests.
func (p *peer) firstLogin(as security.Principal) bool {
	first := p.loggedIn != as
	p.loggedIn = as
	return first
}

type forwardedKey struct{}

// Forwarded marks a request whose caller another node of the cluster has identified.
func Forwarded(r *http.Request, c Caller) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), forwardedKey{}, c))
}

// ForwardedCaller returns what Forwarded was given.
func ForwardedCaller(r *http.Request) (Caller, bool) {
	c, ok := r.Context().Value(forwardedKey{}).(Caller)
	return c, ok
}

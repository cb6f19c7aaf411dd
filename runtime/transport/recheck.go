package transport

import (
	"crypto/tls"
	"net"
	"time"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/transport/internal/direct"
)

// recheckEvery is how soon a connection ends whose certificate is revoked. A check at the reload
// alone would miss the connections that are between their handshake and their login.
const recheckEvery = time.Second

func (t *Transport) startRechecks() {
	w := t.embedded()
	if w == nil || t.o.Recheck == nil {
		return
	}
	if !direct.ListsRoutes() {
		t.log.Warn("with this program's nats-server, revoking a node's certificate ends no open route; pin the version that sluice requires in go.mod")
	}
	t.keep(func() {
		for range task.Ticks(t.done, recheckEvery) {
			t.closeUntrusted(w)
		}
	})
}

func (t *Transport) closeUntrusted(w *wired) {
	for _, conn := range t.openConns(w) {
		secured, ok := conn.(*tls.Conn)
		if !ok {
			continue
		}
		why := t.o.Recheck(secured.ConnectionState().PeerCertificates)
		if why != nil && secured.NetConn().Close() == nil { // the socket, since closing TLS may wait for the peer
			t.log.Warn("closed a connection to a node whose certificate is no longer trusted", "address", conn.RemoteAddr(), "why", why)
		}
	}
}

// openConns are the routes and the direct connections, in both directions.
func (t *Transport) openConns(w *wired) []net.Conn {
	open := direct.Routes(w.server)
	if w.acceptor != nil {
		open = append(open, w.acceptor.Conns()...)
	}
	for _, p := range *t.peers.Load() {
		if c := p.direct.Load(); c != nil {
			open = append(open, c.conn)
		}
	}
	return open
}

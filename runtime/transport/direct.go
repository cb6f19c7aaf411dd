package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/encoding/wirebuf"
	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/transport/internal/direct"
)

// The bulk lane goes over a direct connection to each peer that announces that it takes one.
// Without that, a route carries it like the other lanes. When a direct connection begins or
// ends, frames may be lost or overtake each other.

// Values of NATS.Lines.
const (
	DirectOff = "off" // no direct connections
	DirectAny = "any" // the default, as is a port number
)

// stallTimeout ends a direct connection of which the peer reads nothing.
const stallTimeout = 3 * time.Second

var directBackoff = backoff.Policy{Min: time.Second, Max: time.Minute}

// directConn is a direct connection to a peer.
type directConn struct {
	// frames wait for sendDirect, which alone writes to conn. The bulk lane's window bounds them.
	frames *queue[wirebuf.Vector]
	abort  context.CancelCauseFunc // ends the connection from any goroutine, also during a write
	conn   net.Conn

	// read is how far the peer has acknowledged the bulk lane, and since is when that last changed or the
	// lane was idle. checkDirect owns both, under Transport.mu.
	read  uint64
	since int64
}

// newAcceptor takes direct connections with the login of routes.
func (t *Transport) newAcceptor(routes server.ClusterOpts, arrive arrival) *direct.Acceptor {
	return &direct.Acceptor{
		RouteUser: routes.Username, Password: routes.Password, FrameLimit: frameMax + trailerBytes, Owner: t.crashed,
		Deliver: func(frame []byte) { arrive(Bulk, frame) },
		Refused: func(from net.Addr, err error) {
			reason := Malformed
			if errors.Is(err, direct.ErrPassword) {
				reason = WrongKey
			}
			t.refuse(reason, 0, "address", from, "err", err)
		},
	}
}

// connectDirect keeps a direct connection to a node's server until the session with it ends.
// Further calls in that session only update where it is.
func (t *Transport) connectDirect(node int32, addresses []string, serverID string) {
	p := (*t.peers.Load())[node]
	// A relayed peer gets none: its link is broken, and would lose the records that the relay delivers.
	if t.o.Lines == DirectOff || p == nil || !p.up.Load() || t.router.hop(node) != node {
		return
	}
	password, _ := t.o.routeLogin().Password()
	// Announcements repeat every second. Only the first of a session starts the goroutine.
	if p.target.Swap(&direct.Target{Addresses: addresses, ServerID: serverID, Password: password, TLS: t.o.TLS}) != nil {
		return
	}
	t.keep(func() {
		for failures := 0; ; failures++ {
			began := time.Now()
			err := t.sendDirect(p)
			if time.Since(began) > directBackoff.Max { // the connection has worked, so redial soon
				failures = 0
			}
			if directBackoff.Wait(p.ctx, failures) != nil {
				return
			}
			if failures == 1 { // the first may only mean that the peer has stopped
				t.log.Warn("no direct connection to peer; replicating over the NATS route, which uses more CPU; check its --cluster-advertise and certificate", "peer", brokerid.Of(node), "err", err)
			}
		}
	})
}

// sendDirect carries the bulk lane to p over one connection, and returns why that ended.
func (t *Transport) sendDirect(p *peer) error {
	ctx, abort := context.WithCancelCause(p.ctx)
	defer abort(nil)
	sender, err := direct.Dial(ctx, *p.target.Load())
	if err != nil {
		return err
	}
	c := &directConn{frames: newQueue[wirebuf.Vector](), abort: abort, conn: sender.Conn(), since: t.now()}
	p.direct.Store(c)
	context.AfterFunc(ctx, task.Guard(t.crashed, func() {
		p.direct.CompareAndSwap(c, nil) // this may run late, and must not remove the next connection
		c.frames.close()
		sender.Close()
	}))
	// Without a reader, a closed connection would be noticed only by a write, whose frames are lost.
	t.keep(func() { abort(sender.Wait()) })
	for frames := range c.frames.all() {
		if err := sender.Write(frames); err != nil {
			abort(err) // the loop goes on until the queue is closed, so that Write releases every buffer
		}
	}
	return context.Cause(ctx)
}

// checkDirect ends a stalled direct connection, which TCP would keep for a quarter of an hour
// while the peer is heard over the route. Under Transport.mu.
func (t *Transport) checkDirect(p *peer, idle bool) {
	c, read, now := p.direct.Load(), p.out[Bulk].read.Load(), t.now()
	switch {
	case c == nil:
	case idle || read != c.read:
		c.read, c.since = read, now
	case now-c.since > int64(stallTimeout):
		t.log.Warn("closing stalled direct replication connection", "peer", brokerid.Of(p.node), "idle", stallTimeout)
		c.abort(fmt.Errorf("the peer read nothing for %v", stallTimeout))
	}
}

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

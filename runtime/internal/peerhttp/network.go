// Package peerhttp carries admin API requests between the nodes of a cluster. They travel
// through the cluster's tunnel, because a node's HTTP port may be closed or on loopback.
// The transport has authenticated the sending node, so it is believed about who the caller is.
package peerhttp

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

// Preamble opens a tunnel stream for this package. It is not JSON, unlike the preamble of a Kafka stream.
const Preamble = "admin-http/1"

// headerTimeout bounds the wait for a response to begin. A deployment may take 30 s twice.
const headerTimeout = 90 * time.Second

// Why a node gave no answer.
var (
	ErrUnknownNode = errors.New("no such node")
	ErrUnreachable = errors.New("unreachable")
)

// Member is a node of the cluster.
type Member struct {
	ID   int32
	Name string
	Self bool
	Up   bool // the transport hears from it
}

// Options connect a Network to its node.
type Options struct {
	// Members lists the cluster's nodes, always including this one.
	Members func() []Member
	// Removed, if set, lists the removed nodes that still run. Only Find knows them.
	Removed func() []Member
	// Join connects conn to Accept on another node, with Preamble.
	Join func(conn net.Conn, node int32)
}

// Network is a node's client and server for such requests. It is safe for concurrent use.
type Network struct {
	o      Options
	client *http.Transport
	server atomic.Pointer[http.Server]
}

// New returns a network that serves nothing yet.
func New(o Options) *Network {
	n := &Network{o: o}
	// A stream is cheap to open, and a fresh one never leads to a node's previous process.
	n.client = &http.Transport{DialContext: n.dial, DisableKeepAlives: true, DisableCompression: true, ResponseHeaderTimeout: headerTimeout}
	return n
}

// Members lists the cluster's nodes, including this one.
func (n *Network) Members() []Member { return n.o.Members() }

// Find returns the node with this name or id.
func (n *Network) Find(name string) (Member, error) {
	members := n.Members()
	if n.o.Removed != nil {
		members = slices.Concat(members, n.o.Removed())
	}
	at := slices.IndexFunc(members, func(m Member) bool { return m.Name == name })
	if at < 0 {
		at = slices.IndexFunc(members, func(m Member) bool { return brokerid.Names(name, m.ID) })
	}
	if at < 0 {
		names := make([]string, len(members))
		for i, m := range members {
			names[i] = m.Name
		}
		return Member{}, fmt.Errorf("%w: %.64q; the nodes are %v, and sluice fleet list shows any edge hosts", ErrUnknownNode, name, names)
	}
	return members[at], nil
}

func (n *Network) self() Member {
	members := n.Members()
	return members[slices.IndexFunc(members, func(m Member) bool { return m.Self })]
}

// Serve has h answer the requests to this node, until Close. httpauth.Guard sees their
// original callers. It starts no goroutine.
func (n *Network) Serve(h http.Handler, log *slog.Logger) {
	n.server.Store(&http.Server{
		ReadHeaderTimeout: 10 * time.Second,
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelDebug),
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			caller, err := decodeCaller(r.Header.Get(callerHeader))
			if err != nil {
				http.Error(w, err.Error(), http.StatusBadRequest)
				return
			}
			h.ServeHTTP(w, httpauth.Forwarded(r, caller))
		}),
	})
}

// Close ends the requests that this node is serving, and refuses new ones.
func (n *Network) Close() error {
	if server := n.server.Swap(nil); server != nil {
		return server.Close()
	}
	return nil
}

// Accept returns a connection to this node's server, or nil if it has none. It does not block.
func (n *Network) Accept() net.Conn {
	server := n.server.Load()
	if server == nil {
		return nil
	}
	client, end := net.Pipe()
	task.Go(task.Logged(nil, "peer connection", func(error) { _ = end.Close() }), func() {
		l := &oneConn{conn: end}
		_ = server.Serve(l) // it ends at the second Accept; the connection lives on
		if conn, err := l.Accept(); err == nil {
			_ = conn.Close() // the server was closed first
		}
	})
	return client
}

type memberKey struct{}

func (n *Network) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	to, _ := ctx.Value(memberKey{}).(Member)
	if !to.Self {
		client, end := net.Pipe()
		n.o.Join(end, to.ID)
		return client, nil
	}
	if conn := n.Accept(); conn != nil {
		return conn, nil
	}
	return nil, net.ErrClosed
}

// oneConn is a listener with a single connection.
type oneConn struct {
	conn net.Conn
	once sync.Once
}

func (l *oneConn) Accept() (conn net.Conn, err error) {
	err = net.ErrClosed
	l.once.Do(func() { conn, err = l.conn, nil })
	return conn, err
}

func (l *oneConn) Close() error   { return nil }
func (l *oneConn) Addr() net.Addr { return l.conn.LocalAddr() }

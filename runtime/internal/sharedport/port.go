// Package sharedport lets other nodes and Kafka's clients use one port. It tells them apart by
// their first bytes, which it leaves in the socket, so each gets the plain *net.TCPConn.
package sharedport

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
)

const (
	// silenceMax is how long a connection may take to show who it is. A silent one is not taken for a node:
	// a busy JVM takes seconds to send its first request, and would read the INFO line of NATS as a length.
	silenceMax = 10 * time.Second
	// clientsMax bounds the calls of Options.Client at a time. Further clients are disconnected.
	clientsMax = 256
)

var acceptBackoff = backoff.Policy{Min: 5 * time.Millisecond, Max: time.Second}

// Options say who gets the connections. Each function owns the one that it is given, and may
// block; Close closes that connection under it. A nil function closes it.
type Options struct {
	Node func(net.Conn)
	// Client is told whether the client has begun a TLS handshake. ctx ends at Close.
	Client func(ctx context.Context, conn net.Conn, secure bool)
	Log    *slog.Logger
}

// Port hands out the connections of a listener.
type Port struct {
	o        Options
	listener net.Listener
	cancel   context.CancelFunc
	clients  task.Semaphore
	running  sync.WaitGroup
}

// Serve takes over l, which must be a TCP listener.
func Serve(l net.Listener, o Options) *Port {
	ctx, cancel := context.WithCancel(context.Background())
	p := &Port{o: o, listener: l, cancel: cancel, clients: make(task.Semaphore, clientsMax)}
	owner := task.Logged(o.Log, "cluster port")
	p.running.Go(task.Guard(owner, func() { p.accept(ctx, owner) }))
	return p
}

// Close closes the listener, and the connections that have not been handed over in full.
func (p *Port) Close() {
	p.cancel()
	_ = p.listener.Close()
	p.running.Wait()
}

func (p *Port) accept(ctx context.Context, owner task.Owner) {
	for failures := 0; ; {
		conn, err := p.listener.Accept()
		if err == nil {
			failures = 0
			p.running.Go(task.Guard(owner, func() { p.dispatch(ctx, conn.(*net.TCPConn)) }))
			continue
		}
		if errors.Is(err, net.ErrClosed) || acceptBackoff.Wait(ctx, failures) != nil {
			return
		}
		if failures++; failures == 1 {
			p.o.Log.Warn("cannot accept connections; retrying", "address", p.listener.Addr(), "err", err)
		}
	}
}

func (p *Port) dispatch(ctx context.Context, conn *net.TCPConn) {
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	_ = conn.SetReadDeadline(time.Now().Add(silenceMax)) // a closed socket fails at its first read
	who, err := identify(&peeker{TCPConn: conn})
	_ = conn.SetReadDeadline(time.Time{})
	switch {
	case err == nil && who == node && p.o.Node != nil:
		p.o.Node(conn)
	case err == nil && who != node && p.o.Client != nil:
		p.handToClient(ctx, conn, who == secureClient)
	default:
		_ = conn.Close()
	}
}

func (p *Port) handToClient(ctx context.Context, conn net.Conn, secure bool) {
	select {
	case p.clients <- struct{}{}:
		defer p.clients.Release()
		p.o.Client(ctx, conn, secure)
	default:
		_ = conn.Close()
	}
}

// Package netio is what the sources that listen share: a TCP server, a UDP reader
// and memory budgets for requests and lines being read.
package netio

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/internal/finish"
	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
)

const (
	// ConnectionsMax bounds the connections of one source; more are closed.
	ConnectionsMax = 10_000
	// handshakeMax bounds a TLS handshake.
	handshakeMax = 10 * time.Second
)

// acceptBackoff is the wait after a failed accept (no descriptors).
var acceptBackoff = backoff.Policy{Min: 5 * time.Millisecond, Max: time.Second}

// Endpoint is where a source listens, known once it does.
type Endpoint struct {
	bound chan struct{}
	addr  net.Addr
}

func NewEndpoint() Endpoint { return Endpoint{bound: make(chan struct{})} }

func (e *Endpoint) Bind(addr net.Addr) {
	e.addr = addr
	close(e.bound)
}

// Addr waits until the source listens and says where.
func (e *Endpoint) Addr(ctx context.Context) (net.Addr, error) {
	if err := task.Wait(ctx, e.bound); err != nil {
		return nil, err
	}
	return e.addr, nil
}

// WaitReady returns once the source listens.
func (e *Endpoint) WaitReady(ctx context.Context) error {
	_, err := e.Addr(ctx)
	return err
}

// ListenAddress takes an IPv6 address with or without brackets, as Java does.
func ListenAddress(host string, port int) string {
	return net.JoinHostPort(strings.Trim(host, " \t[]"), strconv.Itoa(port))
}

// TCPServer accepts connections.
type TCPServer struct {
	Endpoint
	address string
	TLS     *tls.Config // nil: plain
	Layered bool        // who handles a connection speaks TLS itself
	// Unacknowledged says that senders do not resend, so a halt first reads what they have sent.
	Unacknowledged bool
	Log            *slog.Logger
	Counters       *api.Counters
	open           atomic.Int64
}

func NewTCPServer(host string, port int, config *tls.Config, env api.Env) *TCPServer {
	return &TCPServer{Endpoint: NewEndpoint(), address: ListenAddress(host, port),
		TLS: config, Log: env.Log, Counters: env.Counters}
}

// Serve listens and runs handle for each connection until ctx ends.
func (s *TCPServer) Serve(ctx context.Context, handle func(context.Context, net.Conn)) error {
	ln, err := s.Listen(ctx)
	if err != nil {
		return err
	}
	return s.Accept(ctx, ln, handle)
}

func (s *TCPServer) Listen(ctx context.Context) (net.Listener, error) {
	ln, err := new(net.ListenConfig).Listen(ctx, "tcp", s.address)
	if err != nil {
		return nil, fmt.Errorf("listen: %w", err)
	}
	s.Bind(ln.Addr())
	s.Log.Info("listening", "address", ln.Addr().String(), "tls", s.TLS != nil)
	return ln, nil
}

// Accept runs handle for each connection until ctx ends, then closes them all
// and waits for their handlers.
func (s *TCPServer) Accept(ctx context.Context, ln net.Listener, handle func(context.Context, net.Conn)) error {
	defer context.AfterFunc(ctx, func() { ln.Close() })()
	defer ln.Close()
	var handlers sync.WaitGroup
	defer handlers.Wait()
	failures := 0
	for {
		conn, err := ln.Accept()
		switch {
		case ctx.Err() != nil && err != nil:
			return nil
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("accept: %w", err)
		case err != nil:
			pause := acceptBackoff.Delay(failures)
			failures++
			s.Log.Warn("cannot accept a connection; retrying", "err", err, "retry", pause)
			backoff.Sleep(ctx, pause)
			continue
		case s.open.Load() >= ConnectionsMax:
			s.Log.Warn("too many connections; refusing a new one", "limit", ConnectionsMax, "refused", conn.RemoteAddr().String())
			conn.Close()
			continue
		}
		failures = 0
		s.open.Add(1)
		s.Counters.OpenConnections.Add(1)
		handlers.Go(func() { defer api.Recover(ctx); s.run(ctx, conn, handle) })
	}
}

func (s *TCPServer) run(ctx context.Context, conn net.Conn, handle func(context.Context, net.Conn)) {
	defer s.Counters.OpenConnections.Add(-1)
	defer s.open.Add(-1)
	defer conn.Close()
	socket := conn
	cutOff := func() { socket.Close() }
	if tcp, ok := conn.(*net.TCPConn); ok && s.Unacknowledged {
		draining := &drainingConn{TCPConn: tcp, run: ctx, server: s}
		defer context.AfterFunc(ctx, func() { defer api.Recover(draining.run); draining.begin() })()
		ctx, conn = finish.Context(ctx), draining
		cutOff = sync.OnceFunc(draining.cutOff)
		defer cutOff()
	}
	defer context.AfterFunc(ctx, func() { defer api.Recover(ctx); cutOff() })()
	if s.TLS != nil && !s.Layered {
		secure, err := ShakeHands(ctx, conn, s.TLS)
		if err != nil {
			s.Log.Debug("TLS handshake failed", "peer", conn.RemoteAddr().String(), "err", err)
			return
		}
		conn = secure
	}
	handle(ctx, conn)
}

// ShakeHands is the server's side of TLS.
func ShakeHands(ctx context.Context, conn net.Conn, config *tls.Config) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeMax)
	defer cancel()
	secure := tls.Server(conn, config)
	return secure, secure.HandshakeContext(ctx)
}

package source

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

	"github.com/sluicehq/sluice/actors/source/api"
)

const (
	// connectionsMax bounds the connections of one source; more are closed.
	connectionsMax = 10_000
	// handshakeMax bounds a TLS handshake.
	handshakeMax = 10 * time.Second
	// acceptPauseMax bounds the pause after a failed accept (no descriptors).
	acceptPauseMax = time.Second
)

// endpoint is where a source listens, known once it does.
type endpoint struct {
	bound chan struct{}
	addr  net.Addr
}

func newEndpoint() endpoint { return endpoint{bound: make(chan struct{})} }

func (e *endpoint) bind(addr net.Addr) {
	e.addr = addr
	close(e.bound)
}

// Addr waits until the source listens and says where.
func (e *endpoint) Addr(ctx context.Context) (net.Addr, error) {
	select {
	case <-e.bound:
		return e.addr, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// WaitReady returns once the source listens.
func (e *endpoint) WaitReady(ctx context.Context) error {
	_, err := e.Addr(ctx)
	return err
}

// listenAddress takes an IPv6 address with or without brackets, as Java does.
func listenAddress(host string, port int) string {
	return net.JoinHostPort(strings.Trim(host, " \t[]"), strconv.Itoa(port))
}

// tcpServer accepts connections.
type tcpServer struct {
	endpoint
	address  string
	tls      *tls.Config // nil: plain
	layered  bool        // who handles a connection speaks TLS itself
	log      *slog.Logger
	counters *Counters
	open     atomic.Int64
}

func newTCPServer(host string, port int, config *tls.Config, env Env) *tcpServer {
	return &tcpServer{endpoint: newEndpoint(), address: listenAddress(host, port),
		tls: config, log: env.Log, counters: env.Counters}
}

// serve listens and runs handle for each connection until ctx ends.
func (s *tcpServer) serve(ctx context.Context, handle func(context.Context, net.Conn)) error {
	ln, err := s.listen(ctx)
	if err != nil {
		return err
	}
	return s.accept(ctx, ln, handle)
}

func (s *tcpServer) listen(ctx context.Context) (net.Listener, error) {
	ln, err := new(net.ListenConfig).Listen(ctx, "tcp", s.address)
	if err != nil {
		return nil, fmt.Errorf("listen: %w", err)
	}
	s.bind(ln.Addr())
	s.log.Info("listening", "address", ln.Addr().String(), "tls", s.tls != nil)
	return ln, nil
}

// accept runs handle for each connection until ctx ends, then closes them all
// and waits for their handlers.
func (s *tcpServer) accept(ctx context.Context, ln net.Listener, handle func(context.Context, net.Conn)) error {
	defer context.AfterFunc(ctx, func() { ln.Close() })()
	defer ln.Close()
	var handlers sync.WaitGroup
	defer handlers.Wait()
	pause := time.Duration(0)
	for {
		conn, err := ln.Accept()
		switch {
		case ctx.Err() != nil:
			if err == nil {
				conn.Close()
			}
			return nil
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("accept: %w", err)
		case err != nil:
			pause = min(max(2*pause, 5*time.Millisecond), acceptPauseMax)
			s.log.Warn("accept failed", "err", err, "pause", pause)
			sleep(ctx, pause)
			continue
		case s.open.Load() >= connectionsMax:
			s.log.Warn("too many connections", "limit", connectionsMax, "refused", conn.RemoteAddr().String())
			conn.Close()
			continue
		}
		pause = 0
		s.open.Add(1)
		s.counters.OpenConnections.Add(1)
		handlers.Go(func() { defer api.Recover(ctx); s.run(ctx, conn, handle) })
	}
}

func (s *tcpServer) run(ctx context.Context, conn net.Conn, handle func(context.Context, net.Conn)) {
	defer s.counters.OpenConnections.Add(-1)
	defer s.open.Add(-1)
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if s.tls != nil && !s.layered {
		secure, err := shakeHands(ctx, conn, s.tls)
		if err != nil {
			s.log.Debug("TLS handshake failed", "peer", conn.RemoteAddr().String(), "err", err)
			return
		}
		conn = secure
	}
	handle(ctx, conn)
}

// shakeHands is the server's side of TLS.
func shakeHands(ctx context.Context, conn net.Conn, config *tls.Config) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeMax)
	defer cancel()
	secure := tls.Server(conn, config)
	return secure, secure.HandshakeContext(ctx)
}

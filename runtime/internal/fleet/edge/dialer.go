package edge

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/sluicehq/sluice/internal/client/stall"
	"github.com/sluicehq/sluice/internal/task"
)

const dialTimeout = 10 * time.Second

// dialer opens sockets to nodes, directly or through a proxy. One goroutine uses it.
//
// A proxy that the environment names is often meant for other programs, and may not reach the
// cluster. So it is tried only after a direct connection has failed, until it has worked once.
type dialer struct {
	proxy       string // as Config.Proxy
	environment func(*http.Request) (*url.URL, error)
	proxyWorked bool // at the last success
}

func newDialer(proxy string) dialer {
	return dialer{proxy: proxy, environment: http.ProxyFromEnvironment}
}

// open returns a socket on which the node at address has sent its INFO line.
func (d *dialer) open(ctx context.Context, address string) (dialed, error) {
	switch d.proxy {
	case NoProxy:
		return awaitServerInfo(ctx, address, dialTCP)
	case "":
		return d.openByEnvironment(ctx, address)
	}
	p, err := parseProxy(d.proxy)
	if err != nil {
		return dialed{}, err
	}
	return awaitServerInfo(ctx, address, p.connect)
}

func (d *dialer) openByEnvironment(ctx context.Context, address string) (dialed, error) {
	u, err := d.environment(&http.Request{URL: &url.URL{Scheme: "https", Host: address}})
	if err != nil || u == nil {
		return awaitServerInfo(ctx, address, dialTCP)
	}
	connect := map[bool]connectFunc{false: dialTCP, true: func(ctx context.Context, address string) (net.Conn, error) {
		p, err := proxyOf(u)
		if err != nil {
			return nil, err
		}
		return p.connect(ctx, address)
	}}
	failures := map[bool]error{}
	for _, proxied := range []bool{d.proxyWorked, !d.proxyWorked} {
		socket, err := awaitServerInfo(ctx, address, connect[proxied])
		if err == nil {
			d.proxyWorked = proxied
			return socket, nil
		}
		failures[proxied] = err
	}
	return dialed{}, fmt.Errorf("directly: %w; by HTTPS_PROXY: %w", failures[false], failures[true])
}

type connectFunc func(ctx context.Context, address string) (net.Conn, error)

func dialTCP(ctx context.Context, address string) (net.Conn, error) {
	return stall.Dialer(dialTimeout)(ctx, "tcp", address) // NATS gives each write a fixed time
}

// awaitServerInfo connects. A live node sends the NATS INFO line at once, however long its queue for handshakes is.
func awaitServerInfo(ctx context.Context, address string, connect connectFunc) (dialed, error) {
	conn, err := connect(ctx, address)
	if err != nil {
		return dialed{}, err
	}
	defer closeOnDone(ctx, conn)()
	socket := dialed{conn, bufio.NewReaderSize(conn, 1)}
	if err = conn.SetReadDeadline(time.Now().Add(dialTimeout)); err == nil {
		_, err = socket.reader.Peek(1)
	}
	if err != nil {
		_ = conn.Close()
		return dialed{}, notANode(err)
	}
	return socket, nil
}

func notANode(err error) error {
	return fmt.Errorf("%w; is this the --fleet port of a node that has a quorum and has issued a token?", err)
}

// closeOnDone closes conn when ctx ends, until stop is called.
func closeOnDone(ctx context.Context, conn net.Conn) (stop func() bool) {
	return context.AfterFunc(ctx, task.Guard(task.Logged(nil, "fleet handshake"), func() { _ = conn.Close() }))
}

// dialed gives NATS a socket that a context can close, and that was peeked at.
type dialed struct {
	net.Conn
	reader *bufio.Reader
}

func (d dialed) Dial(string, string) (net.Conn, error) { return d, nil }
func (d dialed) Read(p []byte) (int, error)            { return d.reader.Read(p) }

// abort closes the socket and discards what it has buffered, which would otherwise go on to fill a thin link.
func (d dialed) abort() {
	for conn := d.Conn; ; {
		switch c := conn.(type) {
		case interface{ NetConn() net.Conn }:
			conn = c.NetConn()
			continue
		case *net.TCPConn:
			_ = c.SetLinger(0) // fails only if it is closed
		}
		_ = conn.Close()
		return
	}
}

package transport_test

import (
	"bytes"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/transport"
)

// proxy stands in front of a NATS server, and can misbehave in its place.
type proxy struct {
	net.Listener
	mu     sync.Mutex
	handle func(net.Conn)
	conns  []net.Conn
}

func newProxy(t *testing.T, handle func(net.Conn)) *proxy {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &proxy{Listener: l, handle: handle}
	t.Cleanup(func() {
		_ = l.Close()
		p.become(closeAtOnce, "")
	})
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			p.mu.Lock()
			p.conns = append(p.conns, c)
			go p.handle(c)
			p.mu.Unlock()
		}
	}()
	return p
}

// become ends all connections with farewell, and serves new ones with handle.
func (p *proxy) become(handle func(net.Conn), farewell string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.conns {
		if farewell != "" {
			_, _ = io.WriteString(c, farewell)
		}
		_ = c.Close()
	}
	p.handle, p.conns = handle, nil
}

func closeAtOnce(c net.Conn) { _ = c.Close() }

func forwardTo(addr string) func(net.Conn) {
	return func(c net.Conn) {
		defer closeAtOnce(c)
		server, err := net.Dial("tcp", addr)
		if err != nil {
			return
		}
		go func() {
			_, _ = io.Copy(server, c)
			closeAtOnce(server)
		}()
		_, _ = io.Copy(c, server)
	}
}

func saying(text string) func(net.Conn) {
	return func(c net.Conn) { _, _ = io.WriteString(c, text) }
}

func TestNodeWaitsForAnExternalServerHoweverItIsAway(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	for name, outage := range map[string]struct {
		handle   func(net.Conn)
		farewell string
	}{
		"closes at once":        {handle: closeAtOnce},
		"hangs":                 {handle: saying("")},
		"speaks HTTP":           {handle: saying("HTTP/1.1 503 Service Unavailable\r\n\r\n")},
		"sends junk after INFO": {handle: saying("INFO {}\r\n\x1b[2J\r\n")},
		"is full":               {handle: saying("INFO {}\r\n-ERR 'maximum connections exceeded'\r\n")},
		"sends a fatal error":   {handle: closeAtOnce, farewell: "-ERR 'out of order'\r\n"},
		"sends an endless line": {handle: func(c net.Conn) {
			for junk, err := bytes.Repeat([]byte("x"), 1<<16), error(nil); err == nil; {
				_, err = c.Write(junk)
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := natsServer(t, nil)
			p := newProxy(t, outage.handle)
			peer := join(t, &externalWorld{url: s.ClientURL()}, 2)
			n := join(t, &externalWorld{url: "nats://secret@" + p.Addr().String()}, 1)
			for _, when := range []string{"at start", "later"} {
				until(t, "the outage is reported "+when, func() bool { return n.Unreachable() != nil })
				if text := n.Unreachable().Error(); !strings.Contains(text, p.Addr().String()) || strings.Contains(text, "secret") || strings.Contains(text, "\x1b") {
					t.Errorf("%s: reported as %q, want the address, no token and no control characters", when, text)
				}
				p.become(forwardTo(s.Addr().String()), "")
				n.see(t, 2, true)
				until(t, "the outage is over", func() bool { return n.Unreachable() == nil })
				peer.see(t, 1, true)
				p.become(outage.handle, outage.farewell)
				n.see(t, 2, false)
				peer.see(t, 1, false)
			}
			if err := n.Close(t.Context()); err != nil {
				t.Errorf("close during the outage: %v", err)
			}
		})
	}
}

func TestFailedReconnectsLeakNoSockets(t *testing.T) {
	t.Parallel()
	p := newProxy(t, forwardTo(natsServer(t, nil).Addr().String()))
	n := join(t, &externalWorld{url: "nats://" + p.Addr().String()}, 1)
	until(t, "the node is connected", func() bool { return n.Unreachable() == nil })
	var closed atomic.Int32
	p.become(func(c net.Conn) {
		saying("junk\r\n")(c)
		_, _ = io.Copy(io.Discard, c)
		closed.Add(1)
	}, "")
	until(t, "the node closes the sockets of failed attempts", func() bool { return closed.Load() >= 6 })
}

func TestNodeWaitsForAServerWhoseNameDoesNotResolve(t *testing.T) {
	// The resolver rejects an empty label without asking a DNS server.
	n := join(t, &externalWorld{url: "nats://no..such.invalid:4222"}, 1)
	if err := n.Unreachable(); err == nil || !strings.Contains(err.Error(), "no such host") {
		t.Errorf("reported as %v, want the failed lookup", err)
	}
}

func TestInvalidExternalSettingsEndTheStart(t *testing.T) {
	url := natsServer(t, nil).ClientURL()
	for name, settings := range map[string]transport.NATS{
		"malformed URL":       {URL: "nats://127.0.0.1:port"},
		"port out of range":   {URL: "nats://127.0.0.1:70000"},
		"missing credentials": {URL: url, Credentials: t.TempDir() + "/none"},
		"TLS to a plain port": {URL: strings.Replace(url, "nats://", "tls://", 1)},
	} {
		if tr, err := transport.Start(transport.Options{Node: 1, System: quietly(), NATS: settings}); err == nil {
			transport.Kill(tr)
			t.Errorf("%s: started", name)
		}
	}
}

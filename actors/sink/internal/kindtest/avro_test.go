package kindtest_test

import (
	"bufio"
	"crypto/tls"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/sluicehq/sluice/actors/internal/tlsprops"
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/kindtest"
	"github.com/sluicehq/sluice/actors/sink/sinktest"
	"github.com/sluicehq/sluice/internal/flumerpc/avrorpc"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// agent is another agent's avro source.
type agent struct {
	listener
	t      *testing.T
	wrap   func(net.Conn) net.Conn // nil: plain
	server avrorpc.Server

	mu     sync.Mutex
	bodies []string
	full   bool // its channel has no room
}

func newAgent(t *testing.T) *agent {
	a := &agent{t: t}
	a.listen(t, a.serve)
	return a
}

// listener is where a sink sends to.
type listener struct{ ln net.Listener }

// listen serves whoever connects, until the test is over.
func (l *listener) listen(t *testing.T, serve func(net.Conn)) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l.ln = ln
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			wg.Go(func() { defer conn.Close(); serve(conn) })
		}
	})
	t.Cleanup(func() { ln.Close(); wg.Wait() })
}

func (a *agent) serve(conn net.Conn) {
	if a.wrap != nil {
		conn = a.wrap(conn)
	}
	session := a.server.NewSession(conn, bufio.NewReader(conn))
	for {
		head, err := session.Wait()
		if err != nil {
			return
		}
		batch := record.NewSlab(100)
		_, args, err := session.Read(head, batch, 64<<20)
		if err == nil {
			_, err = batch.MarkFlumeEvents(args)
		}
		if err != nil {
			a.t.Error(err)
			return
		}
		if err := session.Answer(a.take(batch)); err != nil {
			return
		}
	}
}

func (a *agent) take(batch *record.Slab) avrorpc.Status {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.full {
		return avrorpc.Failed
	}
	for i := range batch.Len() {
		a.bodies = append(a.bodies, string(batch.Body(i)))
	}
	return avrorpc.OK
}

// settings are those of a sink that sends there, with more.
func (l *listener) settings(kv ...string) map[string]string {
	host, port, _ := net.SplitHostPort(l.ln.Addr().String())
	m := map[string]string{"hostname": host, "port": port}
	for i := 0; i+1 < len(kv); i += 2 {
		m[kv[i]] = kv[i+1]
	}
	return m
}

func TestAvroKeepsThePromisesOfASink(t *testing.T) {
	sinktest.Run(t, func(t *testing.T) sinktest.Target {
		a := newAgent(t)
		return sinktest.Target{
			New: kindtest.Maker("avro", a.settings()),
			Read: func(*testing.T) []string {
				a.mu.Lock()
				defer a.mu.Unlock()
				return append([]string(nil), a.bodies...)
			},
		}
	})
}

func TestAnAvroSinkConnectsAgainAfterAFailure(t *testing.T) {
	a := newAgent(t)
	env := api.Env{Log: slog.New(slog.DiscardHandler), Counters: new(api.Counters)}
	s := makeSink(t, "avro", a.settings("reset-connection-interval", "1"), env)
	a.full = true
	if err := kindtest.DeliverTo(t, s, "x"); err == nil || !strings.Contains(err.Error(), "answered FAILED") {
		t.Fatalf("a full channel: %v", err)
	}
	a.mu.Lock()
	a.full = false
	a.mu.Unlock()
	if err := kindtest.DeliverTo(t, s, "x"); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil || !slices.Equal(a.bodies, []string{"x"}) {
		t.Errorf("%v, delivered %q", err, a.bodies)
	}
	if made, failed := env.Counters.ConnectionCreated.Load(), env.Counters.EventWriteFail.Load(); made != 2 || failed != 0 || env.Counters.ConnectionClosed.Load() != made {
		t.Errorf("%d connections, %d failures", made, failed)
	}
	a.ln.Close()
	if err := kindtest.DeliverTo(t, s, "x"); err == nil || env.Counters.ConnectionFailed.Load() != 1 {
		t.Errorf("nobody listens: %v", err)
	}
}

// Flume compresses within TLS up to 1.9, and the other way round since.
func TestAnAvroSinkFindsTheOrderOfCompressionAndTLS(t *testing.T) {
	const store = "../../../source/testdata/keystores/java.p12" // its key's certificate is trusted, as in Java
	config, err := tlsprops.Server(topologies.SettingsOf(kinds.Source, "avro", map[string]string{"ssl": "true", "keystore": store, "keystore-password": "changeit"}))
	if err != nil {
		t.Fatal(err)
	}
	for version, wrap := range map[string]func(net.Conn) net.Conn{
		"1.9":  func(c net.Conn) net.Conn { return avrorpc.Inflate(tls.Server(c, config)) },
		"1.11": func(c net.Conn) net.Conn { return tls.Server(avrorpc.Inflate(c), config) },
	} {
		a := newAgent(t)
		a.wrap = wrap
		s, err := kindtest.Maker("avro", a.settings("compression-type", "DEFLATE", "ssl", "true", "truststore", store, "truststore-password", "changeit", "verify-hostname", "false"))(
			api.Env{Log: slog.New(slog.DiscardHandler), Counters: new(api.Counters)})
		if err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if err := kindtest.DeliverTo(t, s, "x"); err != nil {
				t.Errorf("%s: %v", version, err)
			}
		}
		s.Close()
	}
}

func TestALargeBatchGoesInSeveralCalls(t *testing.T) {
	tier.Medium(t)
	a := newAgent(t)
	s := makeSink(t, "avro", a.settings(), api.Env{Log: slog.New(slog.DiscardHandler), Counters: new(api.Counters)})
	defer s.Close()
	slab := record.NewSlab(80 << 20)
	defer slab.Release()
	for range 5 {
		slab.Append(make([]byte, 15<<20))
	}
	if err := s.Deliver(t.Context(), &api.Batch{Views: []record.View{slab.View()}, First: -1}); err != nil || len(a.bodies) != 5 {
		t.Errorf("%v, %d of 5 events have come", err, len(a.bodies))
	}
}

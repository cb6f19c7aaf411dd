package kafka

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/audit"
	"github.com/sluicehq/sluice/runtime/internal/security/certs"
	"github.com/sluicehq/sluice/runtime/internal/security/certs/certstest"
)

func tlsOptions(t testing.TB, configs map[string]string) *TLS {
	t.Helper()
	server, err := certs.NewServer(security.Props{Configs: configs}, security.SSL)
	if err != nil {
		t.Fatal(err)
	}
	return &TLS{Certs: server, Listener: "SSL"}
}

// transcript is a log that a test reads while the server writes.
type transcript struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *transcript) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *transcript) await(t *testing.T, want string) {
	t.Helper()
	var got string
	if !within(func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		got = l.text.String()
		return strings.Contains(got, want)
	}) {
		t.Fatalf("want %q in:\n%s", want, got)
	}
}

func TestTLSNamesThePrincipalAndReportsRefusals(t *testing.T) {
	ca, foreign := certstest.NewCA(t), certstest.NewCA(t)
	configs := ca.Configs()
	configs["ssl.client.auth"], configs["ssl.principal.mapping.rules"] = "required", "RULE:^CN=(.*)$/$1/L"
	var log, audited transcript
	requests := make(chan *request, 1)
	_, addr := start(t, Options{TLS: tlsOptions(t, configs), Log: slog.New(slog.NewTextHandler(&log, nil)), Audit: audit.New(&audited)}, held(requests))
	connect := func(c *tls.Config) *peer {
		p := newPeer(t, tls.Client(dial(t, addr).Conn, c))
		_, _ = p.Write(kmsg.NewRequestFormatter().AppendRequest(nil, kmsg.NewPtrHeartbeatRequest(), 1)) // a refusal may come first
		return p
	}
	connect(ca.Client(ca.Issue("Alice")))
	r := <-requests
	if r.client.principal != "User:alice" {
		t.Errorf("the principal is %s, want User:alice", r.client.principal)
	}
	r.silence()
	audited.await(t, `"ok":true,"principal":"User:alice"`)
	for reason, cert := range map[string]certstest.Cert{"expired": ca.Issue("bob", certstest.Expired), "untrusted": foreign.Issue("bob")} {
		if _, err := connect(ca.Client(cert)).frame(); err == nil || len(requests) > 0 {
			t.Errorf("a client with an %s certificate was served", reason)
		}
		audited.await(t, `"ok":false,"principal":"User:CN=bob","host":"127.0.0.1","listener":"SSL","mechanism":"TLS","detail":"`+reason)
		log.await(t, "reason="+reason)
	}
	bloated := ca.Issue("eve")
	bloated.TLS.Certificate = slices.Repeat(bloated.TLS.Certificate, 200)
	connect(ca.Client(bloated))
	log.await(t, "exceeds 64 KiB")
	dial(t, addr).ask(1, versions(3))
	log.await(t, "set the client's security.protocol to SSL")
}

func TestATLSClientOnAPlaintextPortIsNamedAsSuch(t *testing.T) {
	var log transcript
	_, addr := start(t, Options{Log: slog.New(slog.NewTextHandler(&log, nil))})
	if tls.Client(dial(t, addr).Conn, &tls.Config{ServerName: "localhost"}).Handshake() == nil {
		t.Fatal("the handshake succeeded")
	}
	log.await(t, "this listener has no TLS")
}

func TestAHandshakeHasADeadlineAndDoesNotDelayAStop(t *testing.T) {
	configs := certstest.NewCA(t).Configs()
	hurried := tlsOptions(t, configs)
	hurried.Timeout = 20 * time.Millisecond
	var log transcript
	_, addr := start(t, Options{TLS: hurried, Log: slog.New(slog.NewTextHandler(&log, nil))})
	dial(t, addr).wantClosed()
	log.await(t, "reason=timeout")

	patient := tlsOptions(t, configs)
	patient.Timeout = time.Hour
	s, addr := start(t, Options{TLS: patient})
	dial(t, addr)
	if !within(func() bool { return s.memory.connections.Load() == 2 }) {
		t.Error("a TLS connection does not count twice against the memory budget")
	}
}

func TestAResponseOverTLSIsSpilledAtAnyPosition(t *testing.T) {
	tier.Medium(t)
	ca := certstest.NewCA(t)
	w := startWhole(t)
	req := backlog(w)
	plain := w.client()
	plain.write(12, req)
	want, err := plain.frame()
	if err != nil {
		t.Fatal(err)
	}
	s := New(Options{Broker: w.o.Broker, TLS: tlsOptions(t, ca.Configs())})
	pressure := s.memory.fetch.Lease()
	pressure.Resize(s.memory.fetch.Stats().Limit/2 + 1)
	var c *asker
	stall := func(first int) []byte {
		got, spills := make([]byte, lengthSize+len(want)), s.memory.spills.Load()
		c.write(12, req)
		if _, err := io.ReadFull(c.Conn, got[:first]); err != nil || !within(func() bool { return s.memory.spills.Load() > spills }) {
			t.Fatalf("not spilled after %d bytes: %v", first, err)
		}
		return got
	}
	for _, first := range []int{1, 250_000, 900_750, len(want) - 40_000} {
		c = &asker{peer: newPeer(t, tls.Client(piped(t, s).Conn, ca.Client()))}
		got := stall(first)
		if _, err := io.ReadFull(c.Conn, got[first:]); err != nil || !bytes.Equal(got[lengthSize:], want) {
			t.Errorf("spilled after %d bytes, the response differs: %v", first, err)
		}
		on[*kmsg.ApiVersionsResponse](c, 3, versions(3)) // the stream is still in step
	}
	stall(1)
	pressure.Release()
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if err := s.Close(ctx); !errors.Is(err, context.Canceled) || !allReleased(s) {
		t.Errorf("closing with a client that does not read: %v, %+v", err, s.memory.Stats())
	}
}

func TestCertificatesReloadUnderLoadWithoutAFailedRequest(t *testing.T) {
	tier.Slow(t)
	ca := certstest.NewCA(t)
	configs := ca.Configs()
	o := tlsOptions(t, configs)
	w := startWhole(t, func(options *Options) { options.TLS = o })
	w.topic("orders", 1)
	watcher := certs.NewWatcher(slog.New(slog.DiscardHandler))
	defer watcher.Close()
	watcher.Add("SSL", o.Certs)

	var ended disconnects
	producer := newKafkaClient(t, kgo.SeedBrokers(w.addr), kgo.DialTLSConfig(ca.Client()), kgo.DefaultProduceTopic("orders"), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.WithHooks(&ended))
	defer producer.Close()
	for i := range 100 {
		producer.Produce(t.Context(), &kgo.Record{Value: make([]byte, 700*i)}, func(_ *kgo.Record, err error) {
			if err != nil {
				t.Errorf("produce during reload %d: %v", i, err)
			}
		})
		next := ca.Issue(fmt.Sprint("node-", i))
		if err := os.Rename(next.Keystore, configs["ssl.keystore.location"]); err != nil {
			t.Fatal(err)
		}
		var reloading sync.WaitGroup
		reloading.Go(watcher.Reload)
		during := tls.Client(w.client().Conn, ca.Client())
		on[*kmsg.ApiVersionsResponse](&asker{peer: newPeer(t, during)}, 3, versions(3))
		reloading.Wait()
		after := tls.Client(w.client().Conn, ca.Client())
		if err := after.Handshake(); err != nil || !after.ConnectionState().PeerCertificates[0].Equal(next.TLS.Leaf) {
			t.Fatalf("after reload %d the new certificate is not served: %v", i, err)
		}
	}
	if err := producer.Flush(t.Context()); err != nil || ended.Load() > 0 {
		t.Errorf("%d of the producer's connections ended: %v", ended.Load(), err)
	}
}

type disconnects struct{ atomic.Int64 }

func (d *disconnects) OnBrokerDisconnect(kgo.BrokerMetadata, net.Conn) { d.Add(1) }

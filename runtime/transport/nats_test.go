package transport_test

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/sluicehq/sluice/internal/ask"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/transport"
)

// embeddedWorld has a NATS server in each node. A node is told where those
// before it are.
type embeddedWorld struct{ routes []string }

func (w *embeddedWorld) start(o transport.Options) (*transport.Transport, error) {
	if o.Listen == "" {
		o.Listen = "127.0.0.1:0"
	}
	o.Routes = append(o.Routes, w.routes...)
	t, err := transport.Start(o)
	if err == nil {
		w.routes = append(w.routes, "nats://"+t.Addr())
	}
	return t, err
}

// externalWorld has one NATS server for all.
type externalWorld struct{ url string }

func (w *externalWorld) start(o transport.Options) (*transport.Transport, error) {
	if o.URL == "" {
		o.URL = w.url
	}
	return transport.Start(o)
}

// natsServer runs a NATS server as anybody would: with what it does by default.
func natsServer(t testing.TB, change func(*server.Options)) *server.Server {
	t.Helper()
	o := &server.Options{Host: "127.0.0.1", Port: server.RANDOM_PORT, NoLog: true, NoSigs: true}
	if change != nil {
		change(o)
	}
	s, err := server.NewServer(o)
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	if !s.ReadyForConnections(patience) {
		t.Fatal("the NATS server is not ready")
	}
	t.Cleanup(func() {
		s.Shutdown()
		s.WaitForShutdown()
	})
	return s
}

func keyed(key string) func(*transport.Options) {
	return func(o *transport.Options) { o.Key = key }
}

func TestAServerWithAnotherKeyIsRefused(t *testing.T) {
	w := &embeddedWorld{}
	a := join(t, w, 1, keyed("one"))
	b := join(t, w, 2, keyed("two"))
	until(t, "it is refused", func() bool { return a.Figures().Refused[transport.WrongKey] > 0 })
	if len(a.Peers())+len(b.Peers()) > 0 {
		t.Errorf("they are peers: %v, %v", a.Peers(), b.Peers())
	}
	w.routes = w.routes[:1]
	join(t, w, 3, keyed("one\n")).see(t, 1, true) // as read from a file
}

func TestNobodyOutsideIsAClientOfAnEmbeddedServer(t *testing.T) {
	s := join(t, &embeddedWorld{}, 1).Server()
	if s.Addr() != nil || s.MonitorAddr() != nil {
		t.Errorf("the server listens for clients at %v and for monitoring at %v, want neither", s.Addr(), s.MonitorAddr())
	}
}

func TestRoutesWithMutualTLS(t *testing.T) {
	ours, theirs := newAuthority(t), newAuthority(t)
	secured := func(c *tls.Config) func(*transport.Options) {
		return func(o *transport.Options) { o.TLS = c }
	}
	w := &embeddedWorld{}
	a, b := join(t, w, 1, secured(ours)), join(t, w, 2, secured(ours))
	a.see(t, 2, true)
	b.see(t, 1, true)
	stranger := join(t, w, 3, secured(theirs))
	until(t, "a stranger is refused", func() bool { return a.Figures().Refused[transport.WrongKey] > 0 })
	plain := join(t, w, 4)
	until(t, "who speaks no TLS is refused", func() bool {
		return b.Figures().Refused[transport.WrongKey] > 1
	})
	if len(stranger.Peers())+len(plain.Peers()) > 0 {
		t.Errorf("they have peers: %v, %v", stranger.Peers(), plain.Peers())
	}
}

// newAuthority writes an authority and a certificate of it to files, and reads
// them as a node does.
func newAuthority(t *testing.T) *tls.Config {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	caPublic, caKey, err := ed25519.GenerateKey(nil)
	check(err)
	ca := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "authority"}, NotAfter: time.Now().Add(time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	caDER, err := x509.CreateCertificate(nil, ca, ca, caPublic, caKey)
	check(err)
	public, key, err := ed25519.GenerateKey(nil)
	check(err)
	leaf := &x509.Certificate{
		SerialNumber: big.NewInt(2), Subject: pkix.Name{CommonName: "node"}, NotAfter: time.Now().Add(time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, KeyUsage: x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	leafDER, err := x509.CreateCertificate(nil, leaf, ca, public, caKey)
	check(err)
	pool := x509.NewCertPool()
	authority, err := x509.ParseCertificate(caDER)
	check(err)
	pool.AddCert(authority)
	return &tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{leafDER}, PrivateKey: key}}, RootCAs: pool, ClientCAs: pool,
		ClientAuth: tls.RequireAndVerifyClientCert, MinVersion: tls.VersionTLS13,
	}
}

func TestAnNKeyOpensServersOfOthers(t *testing.T) {
	seed := func() (file, public string) {
		key, err := nkeys.CreateUser()
		if err != nil {
			t.Fatal(err)
		}
		text, _ := key.Seed()
		file = filepath.Join(t.TempDir(), "nkey")
		if err := os.WriteFile(file, text, 0o600); err != nil {
			t.Fatal(err)
		}
		public, _ = key.PublicKey()
		return file, public
	}
	right, public := seed()
	wrong, _ := seed()
	s := natsServer(t, func(o *server.Options) { o.Nkeys = []*server.NkeyUser{{Nkey: public}} })
	w := &externalWorld{url: s.ClientURL()}
	with := func(file string) func(*transport.Options) {
		return func(o *transport.Options) { o.NKey = file }
	}
	a := join(t, w, 1, with(right))
	b := join(t, w, 2, with(right))
	a.see(t, 2, true)
	b.see(t, 1, true)
	for _, file := range []string{"", wrong, filepath.Join(t.TempDir(), "none")} {
		tr, err := w.start(transport.Options{Node: 3, System: quietly(), NATS: transport.NATS{NKey: file}})
		if err == nil {
			transport.Kill(tr)
			t.Errorf("key %q is let in", file)
		}
	}
}

// A server that is restarted, or was not there yet, is found again.
func TestServersOfOthersMayComeAndGo(t *testing.T) {
	tier.Slow(t)
	s := natsServer(t, nil)
	port := s.Addr().(*net.TCPAddr).Port
	w := &externalWorld{url: s.ClientURL()}
	a, b := pair(t, w)
	s.Shutdown()
	s.WaitForShutdown()
	a.see(t, 2, false)
	b.see(t, 1, false)
	c := join(t, w, 3) // begins without one
	natsServer(t, func(o *server.Options) { o.Port = port })
	a.see(t, 2, true)
	b.see(t, 1, true)
	c.see(t, 1, true)
	b.spawn(t, "echo", echo)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if _, err := ask.For[transport.Probe](ctx, a.system, actor.NewPID("2", "echo"), question(nil)); err != nil {
		t.Error(err)
	}
}

func TestWhatIsNoFrameOrANewerOneIsRefused(t *testing.T) {
	s := natsServer(t, nil)
	a := join(t, &externalWorld{url: s.ClientURL()}, 1)
	c, err := nats.Connect(s.ClientURL())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	newer := make([]byte, 100)
	newer[98] = 2
	for _, data := range [][]byte{newer, []byte("hello"), make([]byte, 48)} {
		for _, subject := range []string{"sluice.all", "sluice.bulk.1", "sluice.actors.1"} {
			if err := c.Publish(subject, data); err != nil {
				t.Fatal(err)
			}
		}
	}
	until(t, "all are refused", func() bool {
		f := a.Figures()
		return f.Refused[transport.NewerFormat] == 3 && f.Refused[transport.Malformed] == 6
	})
}

func TestATransportThatCannotStartSaysWhy(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	for name, c := range map[string]struct {
		change func(*transport.Options)
		want   string
	}{
		"a port in use":   {func(o *transport.Options) { o.Listen = taken.Addr().String() }, "address already in use"},
		"no port":         {func(o *transport.Options) { o.Listen = "127.0.0.1" }, "missing port"},
		"a port too high": {func(o *transport.Options) { o.Listen = "127.0.0.1:70000" }, "not a number from 0 to 65535"},
		"a strange route": {func(o *transport.Options) { o.Listen, o.Routes = "127.0.0.1:0", []string{"http://h:1"} }, "nats://HOST:PORT"},
		"both":            {func(o *transport.Options) { o.Listen, o.URL = "127.0.0.1:0", "nats://127.0.0.1:1" }, "not both"},
		"a wild subject":  {func(o *transport.Options) { o.Subject = "a.>" }, "one word"},
		"no number":       {func(o *transport.Options) { o.Node = 0 }, "1 or more"},
		"no system":       {func(o *transport.Options) { o.System = nil }, "no actor system"},
	} {
		o := transport.Options{Node: 1, System: quietly()}
		c.change(&o)
		tr, err := transport.Start(o)
		if err == nil {
			transport.Kill(tr)
			t.Errorf("%s: started", name)
		} else if !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v; want it to say %q", name, err, c.want)
		}
	}
}

func TestANodeAloneStarts(t *testing.T) {
	a, err := transport.Start(transport.Options{Node: 1, System: quietly()})
	if err != nil {
		t.Fatal(err)
	}
	if err := a.Close(t.Context()); err != nil || len(a.Peers()) > 0 || a.Addr() != "" {
		t.Errorf("close: %v; peers %v, address %q", err, a.Peers(), a.Addr())
	}
}

package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pavlo-v-chernykh/keystore-go/v4"
	"software.sslmate.com/src/go-pkcs12"

	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/certs/certstest"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// props are base with pairs of keys and values, for the listener OUT.
func props(base map[string]string, pairs ...string) security.Props {
	configs := map[string]string{}
	maps.Copy(configs, base)
	for i := 0; i < len(pairs); i += 2 {
		configs[pairs[i]] = pairs[i+1]
	}
	return security.Props{Configs: configs, Listener: "OUT"}
}

func newServer(t *testing.T, p security.Props) *Server {
	t.Helper()
	s, err := NewServer(p, security.SSL)
	check(t, err)
	return s
}

// connect returns what the client and the server make of a handshake.
func connect(t *testing.T, s *Server, client *tls.Config) (tls.ConnectionState, security.Principal, error) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	defer func() { _ = l.Close() }()
	near, err := net.Dial("tcp", l.Addr().String())
	check(t, err)
	defer func() { _ = near.Close() }()
	far, err := l.Accept()
	check(t, err)
	c, done := tls.Client(near, client), make(chan struct{})
	go func() {
		defer close(done)
		_, _ = io.Copy(io.Discard, c)
	}()
	principal, err := s.Handshake(tls.Server(far, s.Config()))
	_ = far.Close()
	<-done
	return c.ConnectionState(), principal, err
}

func file(t *testing.T, content []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "store")
	check(t, os.WriteFile(path, content, 0o600))
	return path
}

func TestEveryFormatOfStoreServes(t *testing.T) {
	ca := certstest.NewCA(t)
	node, alice := ca.Issue("node"), ca.Issue("alice")
	p12, err := pkcs12.Modern.Encode(node.TLS.PrivateKey, node.TLS.Leaf, nil, "store-secret")
	check(t, err)
	trust12, err := pkcs12.Modern.EncodeTrustStore([]*x509.Certificate{ca.TLS.Leaf}, "trust-secret")
	check(t, err)
	key, err := x509.MarshalPKCS8PrivateKey(node.TLS.PrivateKey)
	check(t, err)
	var jks bytes.Buffer
	ks := keystore.New()
	check(t, ks.SetPrivateKeyEntry("node", keystore.PrivateKeyEntry{PrivateKey: key, CertificateChain: []keystore.Certificate{{Type: "X.509", Content: node.TLS.Leaf.Raw}}}, []byte("key-secret")))
	check(t, ks.SetTrustedCertificateEntry("ca", keystore.TrustedCertificateEntry{Certificate: keystore.Certificate{Type: "X.509", Content: ca.TLS.Leaf.Raw}}))
	check(t, ks.Store(&jks, []byte("store-secret")))
	folded := func(pem []byte) string { return strings.ReplaceAll(string(pem), "\n", " ") }
	base := map[string]string{"ssl.client.auth": "required", "ssl.truststore.location": ca.CertFile}
	for name, pairs := range map[string][]string{
		"one PEM file":       {"ssl.keystore.location", node.Keystore},
		"two PEM files":      {"ssl.keystore.location", node.CertFile, keyLocation, node.KeyFile},
		"inline PEM":         {"ssl.keystore.key", folded(node.KeyPEM), "ssl.keystore.certificate.chain", folded(node.CertPEM), "ssl.truststore.location", "", "ssl.truststore.certificates", folded(ca.CertPEM)},
		"PKCS12":             {"ssl.keystore.location", file(t, p12), "ssl.keystore.password", "store-secret", "ssl.key.password", "other", "ssl.truststore.location", file(t, trust12), "ssl.truststore.password", "trust-secret"},
		"JKS":                {"ssl.keystore.location", file(t, jks.Bytes()), "ssl.keystore.password", "store-secret", "ssl.key.password", "key-secret", "ssl.truststore.location", file(t, jks.Bytes())},
		"the listener's own": {"ssl.keystore.location", alice.CertFile, keyLocation, alice.KeyFile, "listener.name.out.ssl.keystore.location", file(t, p12), "listener.name.out.ssl.keystore.password", "store-secret"},
	} {
		t.Run(name, func(t *testing.T) {
			state, principal, err := connect(t, newServer(t, props(base, pairs...)), ca.Client(alice))
			if err != nil || principal != "User:CN=alice" || !state.PeerCertificates[0].Equal(node.TLS.Leaf) {
				t.Errorf("got %q, %v; want User:CN=alice and the node's certificate", principal, err)
			}
		})
	}
}

func TestBadSettingsAreRefusedByName(t *testing.T) {
	ca := certstest.NewCA(t)
	base, other := ca.Configs(), ca.Issue("other")
	for want, pairs := range map[string][]string{
		"needs a certificate":                 {"ssl.keystore.location", ""},
		"no such file":                        {"ssl.keystore.location", filepath.Join(t.TempDir(), "gone")},
		"not a regular file":                  {"ssl.keystore.location", t.TempDir()},
		"holds no private key":                {"ssl.keystore.location", other.CertFile},
		"does not match":                      {"ssl.keystore.location", other.CertFile, keyLocation, ca.KeyFile},
		"go together":                         {"ssl.keystore.key", "canary"},
		"ssl.keystore.key: is neither":        {"ssl.keystore.location", "", "ssl.keystore.key", "canary", "ssl.keystore.certificate.chain", "canary"},
		"listener.name.out.ssl.client.auth":   {"listener.name.out.ssl.client.auth", "true"},
		"needs the CAs":                       {"ssl.client.auth", "requested", "ssl.truststore.location", ""},
		"holds no certificate":                {"ssl.client.auth", "required", "ssl.truststore.location", other.KeyFile, "ssl.truststore.password", "canary"},
		"enables neither":                     {"ssl.enabled.protocols", "TLSv1.1"},
		"unknown version":                     {"ssl.enabled.protocols", "TLS1.2"},
		"no usable suite":                     {"ssl.cipher.suites", "TLS_RSA_WITH_RC4_128_SHA"},
		"ssl.engine.factory.class":            {"ssl.engine.factory.class", "com.example.Factory"},
		"ssl.principal.mapping.rules: rule 2": {"ssl.principal.mapping.rules", "DEFAULT,RULE:x"},
	} {
		if _, err := NewServer(props(base, pairs...), security.SSL); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "canary") {
			t.Errorf("%q: got %v, want an error with %q and no secret", pairs, err, want)
		}
	}
}

func TestVersionsAndCipherSuitesAreObeyed(t *testing.T) {
	ca := certstest.NewCA(t)
	base := ca.Configs()
	for _, c := range []struct {
		key, value         string
		clientMax, version uint16 // version 0: refused
	}{
		{"ssl.enabled.protocols", "", tls.VersionTLS13, tls.VersionTLS13},
		{"ssl.enabled.protocols", "TLSv1.2,TLSv1.1", tls.VersionTLS13, tls.VersionTLS12},
		{"ssl.enabled.protocols", "TLSv1.2,TLSv1.1", tls.VersionTLS11, 0},
		{"ssl.enabled.protocols", "TLSv1.3", tls.VersionTLS12, 0},
		{"ssl.cipher.suites", "TLS_AES_256_GCM_SHA384,TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384", tls.VersionTLS13, tls.VersionTLS12},
		{"ssl.cipher.suites", "TLS_AES_128_GCM_SHA256", tls.VersionTLS12, 0},
	} {
		client := ca.Client()
		client.MinVersion, client.MaxVersion = tls.VersionTLS10, c.clientMax
		state, _, err := connect(t, newServer(t, props(base, c.key, c.value)), client)
		switch {
		case (err != nil) != (c.version == 0), err == nil && state.Version != c.version:
			t.Errorf("%+v: got version %x, %v", c, state.Version, err)
		case err == nil && c.key == "ssl.cipher.suites" && !strings.Contains(c.value, tls.CipherSuiteName(state.CipherSuite)):
			t.Errorf("%+v: got %s", c, tls.CipherSuiteName(state.CipherSuite))
		}
	}
}

func TestBadClientsAreRefusedAndCounted(t *testing.T) {
	ca, foreign := certstest.NewCA(t), certstest.NewCA(t)
	s := newServer(t, props(ca.Configs(), "ssl.client.auth", "required", "ssl.principal.mapping.rules", "RULE:^CN=(a.*)$/$1/"))
	for want, client := range map[Reason]*tls.Config{
		Expired: ca.Client(ca.Issue("alice", certstest.Expired)), Untrusted: ca.Client(foreign.Issue("alice")), NoCertificate: ca.Client(),
		Unmapped: ca.Client(ca.Issue("bob")), Rejected: foreign.Client(),
	} {
		_, principal, err := connect(t, s, client)
		if f, ok := errors.AsType[*Failure](err); !ok || f.Reason != want || principal != "" || s.failures()[want] != 1 {
			t.Errorf("%s: got %q, %#v, counted %v", want, principal, err, s.failures())
		}
	}
}

func TestClientAuthAppliesAsInKafka(t *testing.T) {
	ca := certstest.NewCA(t)
	base := ca.Configs()
	if _, principal, err := connect(t, newServer(t, props(base, "ssl.client.auth", "requested")), ca.Client()); err != nil || principal != security.Anonymous {
		t.Errorf("requested, and no certificate: got %q, %v", principal, err)
	}
	for key, want := range map[string]bool{"ssl.client.auth": false, "listener.name.out.ssl.client.auth": true} {
		s, err := NewServer(props(base, key, "required"), security.SASLSSL)
		check(t, err)
		if s.RequiresCertificate() != want {
			t.Errorf("SASL_SSL with %s=required: requires a certificate: %v", key, !want)
		}
	}
}

// lockedBuffer is a log that the test reads while the watcher writes.
type lockedBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

func TestChangedFilesAreTakenAndBrokenOnesAreNot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := certstest.NewCA(t)
		// Kubernetes mounts a secret as links through one link to a directory, which it swaps.
		data := filepath.Join(t.TempDir(), "..data")
		swap := func(c certstest.Cert) {
			check(t, os.Symlink(filepath.Dir(c.CertFile), data+"_tmp"))
			check(t, os.Rename(data+"_tmp", data))
		}
		swap(ca.Issue("first"))
		s := newServer(t, props(nil, "ssl.keystore.location", filepath.Join(data, "cert.pem"), keyLocation, filepath.Join(data, "key.pem"), "ssl.allow.san.changes", "false"))
		var log lockedBuffer
		w := NewWatcher(slog.New(slog.NewTextHandler(&log, nil)))
		defer w.Close()
		w.Add("OUT", s)
		expect := func(name, problem string) {
			t.Helper()
			time.Sleep(2 * pollInterval)
			synctest.Wait()
			leaf, status := s.keys.current.Load().pair.Leaf, w.Status()[0].Stores[0]
			if leaf.Subject.CommonName != name || !status.Expires.Equal(leaf.NotAfter) || (status.ReloadErr == nil) != (problem == "") || !strings.Contains(log.String(), problem) {
				t.Fatalf("serving %s with %+v; want %s and %q in the log:\n%s", leaf.Subject, status, name, problem, &log)
			}
		}
		second := ca.Issue("second")
		swap(second)
		expect("second", "")
		check(t, os.WriteFile(second.CertFile, ca.Issue("third").CertPEM, 0o600))
		expect("second", "does not match")
		swap(ca.Issue("old", certstest.Expired))
		expect("second", "expired on")
		swap(ca.Issue("nameless", func(c *x509.Certificate) { c.DNSNames = nil }))
		expect("second", "ssl.allow.san.changes")
		check(t, os.Remove(data))
		expect("second", "no such file")
		swap(ca.Issue("short", func(c *x509.Certificate) { c.NotAfter = time.Now().Add(time.Hour) }))
		expect("short", "")
		if n := strings.Count(log.String(), "expires soon"); n != 1 {
			t.Errorf("%d warnings of the expiry, want 1:\n%s", n, &log)
		}
	})
}

func TestAReloadedTruststoreDecidesTheNextHandshake(t *testing.T) {
	ca, next := certstest.NewCA(t), certstest.NewCA(t)
	s := newServer(t, props(ca.Configs(), "ssl.client.auth", "required"))
	w := NewWatcher(slog.New(slog.DiscardHandler))
	defer w.Close()
	w.Add("OUT", s)
	old := ca.Client(ca.Issue("alice"))
	old.ClientSessionCache = tls.NewLRUClientSessionCache(1)
	_, _, err := connect(t, s, old)
	check(t, err)
	check(t, os.WriteFile(ca.CertFile, next.CertPEM, 0o600))
	w.Reload()
	if _, _, err := connect(t, s, old); err == nil {
		t.Error("a certificate of the removed CA was accepted")
	}
	_, _, err = connect(t, s, ca.Client(next.Issue("bob")))
	check(t, err)
}

func TestTheCertificateBetweenNodesReloadsAndTheirCADoesNot(t *testing.T) {
	ca := certstest.NewCA(t)
	first, second := ca.Issue("first"), ca.Issue("second")
	cluster, err := NewCluster(first.Keystore, first.Keystore, ca.CertFile, "")
	check(t, err)
	config := cluster.Config(Addresses{}).Clone() // as NATS keeps it
	w := NewWatcher(slog.New(slog.DiscardHandler))
	defer w.Close()
	w.Add("cluster", cluster)
	check(t, os.Rename(second.Keystore, first.Keystore))
	check(t, os.Rename(certstest.NewCA(t).CertFile, ca.CertFile))
	w.Reload()
	near, far := net.Pipe()
	defer func() { _, _ = near.Close(), far.Close() }()
	config.ServerName, config.SessionTicketsDisabled = "127.0.0.1", true
	dialer, acceptor, accepted := tls.Client(near, config), tls.Server(far, config), make(chan error)
	go func() { accepted <- acceptor.Handshake() }()
	check(t, errors.Join(dialer.Handshake(), <-accepted))
	for _, side := range []*tls.Conn{dialer, acceptor} {
		if got := side.ConnectionState().PeerCertificates[0]; !got.Equal(second.TLS.Leaf) {
			t.Errorf("the peer presents %s, want the new certificate", got.Subject)
		}
	}
	if err := w.Status()[0].Stores[1].ReloadErr; err == nil || !strings.Contains(err.Error(), "restart") {
		t.Errorf("a changed CA is reported as %v, want the need for a restart", err)
	}
}

package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/security/trust"
	"github.com/sluicehq/sluice/runtime/internal/security/certs/certstest"
)

var byNames = Addresses{Routes: []string{"nats://n2:4222"}, Advertise: "n1:4222"}

func cluster(t *testing.T, ca *certstest.CA, own certstest.Cert, crl string) *Cluster {
	t.Helper()
	c, err := NewCluster(own.Keystore, own.Keystore, ca.CertFile, crl)
	check(t, err)
	return c
}

// meet connects two nodes as NATS does, and returns what either has against the other.
func meet(t *testing.T, dialer, acceptor *tls.Config, host string) error {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	defer func() { _ = l.Close() }()
	near, err := net.Dial("tcp", l.Addr().String())
	check(t, err)
	far, err := l.Accept()
	check(t, err)
	defer func() { _, _ = near.Close(), far.Close() }()
	dialer = dialer.Clone()
	dialer.ServerName = host
	accepted := make(chan error, 1)
	go func() { accepted <- tls.Server(far, acceptor).Handshake() }()
	return errors.Join(tls.Client(near, dialer).Handshake(), <-accepted)
}

func TestTheCNNamesAHostOnlyWhereJavaTakesIt(t *testing.T) {
	ca := certstest.NewCA(t)
	node := cluster(t, ca, ca.Issue("n1", certstest.NoAltNames), "").Config(byNames)
	client := ca.Client(ca.Issue("alice"))
	client.ServerName = ""
	for name, c := range map[string]struct {
		shown certstest.Cert
		host  string
		ok    bool
	}{
		"its CN":                {ca.Issue("n2", certstest.NoAltNames), "N2", true},
		"a wildcard":            {ca.Issue("*.example.com", certstest.NoAltNames), "n2.example.com", true},
		"beside addresses":      {ca.Issue("n2", func(c *x509.Certificate) { c.DNSNames = nil }), "n2", true},
		"another host":          {ca.Issue("n3", certstest.NoAltNames), "n2", false},
		"beside DNS names":      {ca.Issue("n2"), "n2", false},
		"an IP address":         {ca.Issue("127.0.0.1", certstest.NoAltNames), "127.0.0.1", false},
		"another IP address":    {ca.Issue("n2"), "127.0.0.2", false},
		"signed by a stranger":  {certstest.NewCA(t).Issue("n2", certstest.NoAltNames), "n2", false},
		"only for clients' use": {ca.Issue("n2", certstest.NoAltNames, func(c *x509.Certificate) { c.ExtKeyUsage = c.ExtKeyUsage[1:] }), "n2", false},
	} {
		server := cluster(t, ca, c.shown, "").Config(byNames)
		for who, dialer := range map[string]*tls.Config{"node": node, "client": trust.ForHost(client, c.host)} {
			if err := meet(t, dialer, server, c.host); (err == nil) != c.ok {
				t.Errorf("%s, dialed by a %s: %v, want success: %v", name, who, err, c.ok)
			}
		}
	}
	leaf := ca.Issue("n2", certstest.NoAltNames).TLS.Leaf
	if trust.Host([][]*x509.Certificate{{leaf, {PermittedDNSDomains: []string{"example.com"}}}}, "n2") == nil {
		t.Error("a CN escaped the name constraints of its CA")
	}
}

func TestNodesThatDialNamesReloadTheirCAs(t *testing.T) {
	old, next := certstest.NewCA(t), certstest.NewCA(t)
	c, renewed := cluster(t, old, old.Issue("n1"), ""), cluster(t, old, next.Issue("n2"), "").Config(byNames)
	node, w := c.Config(byNames), NewWatcher(slog.New(slog.DiscardHandler))
	defer w.Close()
	w.Add("cluster", c)
	if meet(t, node, renewed, "localhost") == nil || meet(t, renewed, node, "localhost") == nil {
		t.Error("a node of an unknown CA was accepted")
	}
	check(t, os.WriteFile(old.CertFile, slices.Concat(old.CertPEM, next.CertPEM), 0o600))
	check(t, w.ReloadFile(old.CertFile))
	check(t, errors.Join(meet(t, node, renewed, "localhost"), meet(t, renewed, node, "localhost")))
}

// patched is a certificate in PEM form with some bytes replaced. Nobody checks a root's signature.
func patched(c *x509.Certificate, old, with []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: bytes.Replace(c.Raw, old, with, 1)})
}

func TestAnOddEntryOfAStoreCostsOnlyItself(t *testing.T) {
	ca := certstest.NewCA(t)
	serial, p256 := ca.TLS.Leaf.SerialNumber.Bytes(), []byte{0x2a, 0x86, 0x48, 0xce, 0x3d, 3, 1, 7}
	if serial[0] >= 0x80 {
		serial = append([]byte{0}, serial...)
	}
	negative := patched(ca.TLS.Leaf, serial, append([]byte{0x80}, serial[1:]...))
	odd := patched(certstest.NewCA(t).TLS.Leaf, p256, append(p256[:7:7], 1))
	node := ca.Issue("node")
	s := newServer(t, props(nil, "ssl.client.auth", "required", "ssl.truststore.location", file(t, slices.Concat(odd, negative)),
		"ssl.keystore.location", file(t, slices.Concat(node.KeyPEM, node.CertPEM, odd))))
	if _, principal, err := connect(t, s, ca.Client(ca.Issue("alice"))); err != nil || principal != "User:CN=alice" {
		t.Errorf("got %q, %v; want alice", principal, err)
	}
	if got := s.trust.current.Load().warnings; len(got) != 1 || !strings.Contains(got[0], `"test CA" cannot be parsed`) {
		t.Errorf("the warnings are %q, want one that names the entry", got)
	}
}

func TestSHA1IsRefusedWithTheRemedy(t *testing.T) {
	ca := certstest.NewCA(t)
	weak := ca.Issue("old", func(c *x509.Certificate) { c.SignatureAlgorithm = x509.ECDSAWithSHA1 })
	_, ofNode := NewPeers(props(ca.Configs(), "ssl.keystore.location", weak.Keystore))
	_, _, ofClient := connect(t, newServer(t, props(ca.Configs(), "ssl.client.auth", "required")), ca.Client(weak))
	_, ofServer := trust.Chains([]*x509.Certificate{weak.TLS.Leaf}, ca.Client().RootCAs)
	for _, err := range []error{ofNode, ofClient, ofServer} {
		if err == nil || !strings.Contains(err.Error(), "reissue it with SHA-256") {
			t.Errorf("got %v, want the remedy", err)
		}
	}
}

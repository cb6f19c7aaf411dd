package internal_test

import (
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/internal/tlsprops"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// certificateOf is a new one that host has signed itself, and a truststore with it.
func certificateOf(t *testing.T, host string) (own tls.Certificate, truststore string) {
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{host}, NotAfter: time.Now().Add(time.Hour)}
	raw, err := x509.CreateCertificate(nil, template, template, public, private)
	if err != nil {
		t.Fatal(err)
	}
	truststore = filepath.Join(t.TempDir(), "trusted.pem")
	if err := os.WriteFile(truststore, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	return tls.Certificate{Certificate: [][]byte{raw}, PrivateKey: private}, truststore
}

// shakeHands is what a client makes of a server with the certificate own.
func shakeHands(client *tls.Config, own tls.Certificate) error {
	near, far := net.Pipe()
	defer near.Close()
	go func() {
		defer far.Close()
		tls.Server(far, &tls.Config{Certificates: []tls.Certificate{own}}).Handshake()
	}()
	return tls.Client(near, client).Handshake()
}

func TestAServerNeedsACertificateForItsName(t *testing.T) {
	own, truststore := certificateOf(t, "collector.example")
	forged, _ := certificateOf(t, "collector.example")
	for _, c := range []struct {
		name, host, verify string
		compat             bool
		server             tls.Certificate
		refused            string
	}{
		{name: "its name", host: "collector.example", server: own},
		{name: "an address", host: "10.0.0.7", server: own, refused: "verify-hostname = false"},
		{name: "an alias", host: "logs.example", server: own, refused: "not logs.example"},
		{name: "an alias, not verified", host: "logs.example", verify: "false", server: own},
		{name: "an alias, as Flume", host: "logs.example", compat: true, server: own},
		{name: "an alias, verified as Flume", host: "logs.example", verify: "true", compat: true, server: own, refused: "not logs.example"},
		{name: "signed by another", host: "collector.example", verify: "false", server: forged, refused: "unknown authority"},
	} {
		for _, kind := range []string{"avro", "thrift"} {
			t.Run(kind+", "+c.name, func(t *testing.T) {
				texts := map[string]string{"ssl": "true", "truststore": truststore}
				if c.verify != "" {
					texts["verify-hostname"] = c.verify
				}
				config, err := tlsprops.Client(topologies.SettingsOf(kinds.Sink, kind, texts).WithCompat(c.compat), c.host)
				if err != nil {
					t.Fatal(err)
				}
				err = shakeHands(config, c.server)
				if (err == nil) != (c.refused == "") || err != nil && !strings.Contains(err.Error(), c.refused) {
					t.Errorf("got %v, want %q", err, c.refused)
				}
			})
		}
	}
}

package tlsprops_test

import (
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"log/slog"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
	"github.com/sluicehq/sluice/topologies/tlsprops"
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

func TestATrustedServerMayHaveAnotherNameUnlessItsNameIsToBeVerified(t *testing.T) {
	own, truststore := certificateOf(t, "collector.example")
	forged, _ := certificateOf(t, "collector.example")
	for _, c := range []struct {
		name, host, verify string
		server             tls.Certificate
		refused            string
		warnings           int
	}{
		{"its name", "collector.example", "true", own, "", 0},
		{"an address", "10.0.0.7", "false", own, "", 1},
		{"an alias", "logs.example", "false", own, "", 1},
		{"an alias, verified", "logs.example", "true", own, "not logs.example", 0},
		{"signed by another", "collector.example", "false", forged, "unknown authority", 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			var log strings.Builder
			config, err := tlsprops.Client(topologies.SettingsOf(kinds.Sink, "avro", map[string]string{
				"ssl": "true", "truststore": truststore, "verify-hostname": c.verify,
			}), c.host, slog.New(slog.NewTextHandler(&log, nil)))
			if err != nil {
				t.Fatal(err)
			}
			for range 2 {
				err := shakeHands(config, c.server)
				if (err == nil) != (c.refused == "") || err != nil && !strings.Contains(err.Error(), c.refused) {
					t.Errorf("got %v, want %q", err, c.refused)
				}
			}
			if n := strings.Count(log.String(), "does not match the host name"); n != c.warnings {
				t.Errorf("%d warnings, want %d: %s", n, c.warnings, &log)
			}
		})
	}
}

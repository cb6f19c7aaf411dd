package kindtest

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/sourcetest"
)

// AddrOf waits until src listens and says where.
func AddrOf(ctx context.Context, src api.Source) (net.Addr, error) {
	return src.(interface {
		Addr(context.Context) (net.Addr, error)
	}).Addr(ctx)
}

// Connect connects to src by tcp or udp.
func Connect(ctx context.Context, network string, src api.Source) (net.Conn, error) {
	addr, err := AddrOf(ctx, src)
	if err != nil {
		return nil, fmt.Errorf("the source does not listen: %w", err)
	}
	return net.Dial(network, addr.String())
}

// Dial connects to src until the test ends.
func Dial(t testing.TB, src api.Source) net.Conn {
	t.Helper()
	conn, err := Connect(t.Context(), "tcp", src)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(20 * time.Second))
	return conn
}

// Settings are the pairs kv, for a source that listens on a free port of loopback.
func Settings(kv ...string) map[string]string {
	m := map[string]string{"bind": "127.0.0.1", "host": "127.0.0.1", "port": "0"}
	for i := 0; i+1 < len(kv); i += 2 {
		m[kv[i]] = kv[i+1]
	}
	return m
}

// Running is a source of kind that runs into out until the test ends.
func Running(t *testing.T, factory api.Factory, kind string, out *sourcetest.Out, kv ...string) (api.Source, api.Env) {
	env := sourcetest.Env(t)
	src := sourcetest.New(t, factory, kind, Settings(kv...), env)
	sourcetest.Start(t, src, out)
	return src, env
}

// FeedUDP is a Feed that sends each record as a datagram.
func FeedUDP(format func(i int) string) func(context.Context, api.Source, int, int) error {
	return func(ctx context.Context, src api.Source, first, n int) error {
		conn, err := Connect(ctx, "udp", src)
		if err != nil {
			return err
		}
		defer func() { _ = conn.Close() }()
		for range 3 { // datagrams get lost
			for i := first; i < first+n && ctx.Err() == nil; i++ {
				if _, err := fmt.Fprint(conn, format(i)); err != nil {
					return err
				}
			}
		}
		return nil
	}
}

// Message is record i as a syslog line.
func Message(i int) string {
	return "<134>1 2026-11-22T12:00:00.123Z web07 " + sourcetest.Line(i)
}

// PEMFile writes a certificate for 127.0.0.1 with its key.
func PEMFile(t *testing.T) string {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "keys.pem")
	text := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})...)
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

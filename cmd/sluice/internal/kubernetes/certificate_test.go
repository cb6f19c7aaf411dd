package kubernetes

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// mountCertificate writes a tls.crt for host, and the other files.
func mountCertificate(t *testing.T, host string, files map[string]string) OwnCertificate {
	t.Helper()
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{DNSNames: []string{host}}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	files["tls.crt"] = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	c := OwnCertificate{Dir: t.TempDir(), Service: "s.shop.svc"}
	for name, content := range files {
		if err := os.WriteFile(c.file(name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

func TestOnlyACertificateThatNamesTheServiceIsUsedInsideKubernetes(t *testing.T) {
	runDir := t.TempDir() // shared, as by the starts of a pod
	for _, c := range []struct {
		host            string
		files           map[string]string
		served, trusted string
	}{
		{"s.shop.svc", map[string]string{"ca.crt": "a CA"}, "tls.crt", "ca.crt"},
		{"s.shop.svc", map[string]string{"ca.crt": ""}, "tls.crt", "tls.crt"},
		{"*.shop.svc", map[string]string{}, "tls.crt", "tls.crt"},
		{"*.example.com", map[string]string{}, "node.pem", "cluster-ca.crt"},
		{"*.example.com", map[string]string{"ca.crt": "a public CA"}, "node.pem", "cluster-ca.crt"},
	} {
		own := mountCertificate(t, c.host, c.files)
		settings, err := own.prepareNode(runDir, true)
		trusted, _ := os.Readlink(filepath.Join(runDir, "ca.crt"))
		if err != nil || strings.Contains(settings, "node.pem") != (c.served == "node.pem") || trusted != own.file(c.trusted) {
			t.Errorf("%s: got %v, %q and trust in %s; want %s and %s", c.host, err, settings, trusted, c.served, c.trusted)
		}
	}
}

func TestACertificateThatNoListenerCanServeIsRefused(t *testing.T) {
	_, err := mountCertificate(t, "*.example.com", map[string]string{}).prepareNode(t.TempDir(), false)
	if err == nil || !strings.Contains(err.Error(), "external.enabled") {
		t.Errorf("got %v, want advice to enable the external listener", err)
	}
}

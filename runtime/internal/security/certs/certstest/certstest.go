// Package certstest makes certificate authorities and certificates for tests.
package certstest

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

// Cert is a certificate with its key.
type Cert struct {
	TLS             tls.Certificate
	CertPEM, KeyPEM []byte
	// PEM files: the certificate, the key, and both in one.
	CertFile, KeyFile, Keystore string
}

// CA signs certificates. Its CertFile is a truststore.
type CA struct {
	Cert
	t testing.TB
}

// NewCA returns a new authority.
func NewCA(t testing.TB) *CA {
	t.Helper()
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "test CA"}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
		NotBefore: time.Now().AddDate(-1, 0, 0), NotAfter: time.Now().AddDate(1, 0, 0),
	}
	return &CA{sign(t, template, nil), t}
}

// Issue returns a certificate with the subject CN=name, for clients and for servers on
// loopback. edits change it before it is signed.
func (ca *CA) Issue(name string, edits ...func(*x509.Certificate)) Cert {
	ca.t.Helper()
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, DNSNames: []string{"localhost"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback},
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		NotBefore: time.Now().Add(-2 * time.Hour), NotAfter: time.Now().AddDate(0, 3, 0),
	}
	for _, edit := range edits {
		edit(template)
	}
	return sign(ca.t, template, &ca.TLS)
}

// Expired is an edit for Issue.
func Expired(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Hour) }

// NoAltNames is an edit for Issue.
func NoAltNames(c *x509.Certificate) { c.DNSNames, c.IPAddresses = nil, nil }

// CRL returns a revocation list in PEM form.
func (ca *CA) CRL(revoked ...Cert) []byte {
	ca.t.Helper()
	list := &x509.RevocationList{Number: big.NewInt(1), ThisUpdate: time.Now(), NextUpdate: time.Now().AddDate(0, 0, 7)}
	for _, c := range revoked {
		list.RevokedCertificateEntries = append(list.RevokedCertificateEntries, x509.RevocationListEntry{SerialNumber: c.TLS.Leaf.SerialNumber, RevocationTime: time.Now()})
	}
	der, err := x509.CreateRevocationList(rand.Reader, list, ca.TLS.Leaf, ca.TLS.PrivateKey.(crypto.Signer))
	if err != nil {
		ca.t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: der})
}

// Configs returns the broker configs of a listener that has a new certificate and trusts ca.
func (ca *CA) Configs() map[string]string {
	return map[string]string{
		"ssl.keystore.type": "PEM", "ssl.keystore.location": ca.Issue("node").Keystore,
		"ssl.truststore.type": "PEM", "ssl.truststore.location": ca.CertFile,
	}
}

// Client returns the configuration of a client of a server on loopback. It trusts ca and, if
// given one, presents a certificate whichever CAs the server asks for.
func (ca *CA) Client(own ...Cert) *tls.Config {
	c := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "127.0.0.1"}
	c.RootCAs.AddCert(ca.TLS.Leaf)
	if len(own) > 0 {
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &own[0].TLS, nil }
	}
	return c
}

func sign(t testing.TB, template *x509.Certificate, issuer *tls.Certificate) Cert {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(err)
	if issuer == nil {
		issuer = &tls.Certificate{Leaf: template, PrivateKey: key}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, issuer.Leaf, key.Public(), issuer.PrivateKey)
	check(err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	check(err)
	dir := t.TempDir()
	c := Cert{
		CertPEM: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), KeyPEM: pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}),
		CertFile: filepath.Join(dir, "cert.pem"), KeyFile: filepath.Join(dir, "key.pem"), Keystore: filepath.Join(dir, "keystore.pem"),
	}
	c.TLS, err = tls.X509KeyPair(c.CertPEM, c.KeyPEM)
	check(err)
	check(os.WriteFile(c.CertFile, c.CertPEM, 0o600))
	check(os.WriteFile(c.KeyFile, c.KeyPEM, 0o600))
	check(os.WriteFile(c.Keystore, slices.Concat(c.KeyPEM, c.CertPEM), 0o600))
	return c
}

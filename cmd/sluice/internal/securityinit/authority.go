package securityinit

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"time"
)

const (
	authorityDays = 3650
	// backdate allows for clocks that are behind.
	backdate = time.Hour
)

// authority signs the nodes' certificates.
type authority struct{ tls.Certificate }

// NewAuthority returns the certificate and the key of a new CA, in PEM.
func NewAuthority() (certificate, key []byte, err error) {
	return sign(&x509.Certificate{
		Subject:  pkix.Name{CommonName: "sluice CA " + rand.Text()[:8]}, // tells clusters apart in a truststore
		NotAfter: time.Now().AddDate(0, 0, authorityDays),
		IsCA:     true, BasicConstraintsValid: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}, nil)
}

func loadAuthority(dir string) (*authority, error) {
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, caCertFile), filepath.Join(dir, caKeyFile))
	if err != nil {
		return nil, fmt.Errorf("read the CA that sluice security init wrote: %w", err)
	}
	if time.Now().After(pair.Leaf.NotAfter) {
		return nil, fmt.Errorf("the CA in %s expired on %s; make a new one with sluice security init", dir, pair.Leaf.NotAfter.Format(time.DateOnly))
	}
	return &authority{pair}, nil
}

// issue returns a node's key and certificate as one PEM file, so that one rename replaces
// both. The certificate also names loopback, for commands on the node's own machine, and
// also authenticates a client, since nodes dial each other.
func (a *authority) issue(name string, hosts []string, days int) (keystore []byte, expires time.Time, err error) {
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().AddDate(0, 0, days), BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	if template.NotAfter.After(a.Leaf.NotAfter) {
		template.NotAfter = a.Leaf.NotAfter
	}
	for _, host := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(hosts, []string{"localhost", "127.0.0.1", "::1"})))) {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	certificate, key, err := sign(template, &a.Certificate)
	return append(key, certificate...), template.NotAfter, err
}

// sign makes a key and its certificate; without an issuer that is self-signed.
func sign(template *x509.Certificate, issuer *tls.Certificate) (certificate, key []byte, err error) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	if issuer == nil {
		issuer = &tls.Certificate{Leaf: template, PrivateKey: private}
	}
	template.NotBefore = time.Now().Add(-backdate)
	if certificate, err = x509.CreateCertificate(rand.Reader, template, issuer.Leaf, private.Public(), issuer.PrivateKey); err != nil {
		return nil, nil, err
	}
	if key, err = x509.MarshalPKCS8PrivateKey(private); err != nil {
		return nil, nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), nil
}

package tlsprops

import (
	"crypto/tls"
	"crypto/x509"
)

// LoadKeystore reads a private key and its certificates from a JKS, PKCS12 or PEM file.
func LoadKeystore(path, password string) (tls.Certificate, error) {
	return loadKeystore(path, password)
}

// LoadTruststore reads the trusted certificates from a JKS, PKCS12 or PEM file.
func LoadTruststore(path, password string) (*x509.CertPool, error) {
	return loadTruststore(path, password)
}

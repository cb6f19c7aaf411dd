package tlsprops

import (
	"crypto/tls"
	"crypto/x509"

	"github.com/sluicehq/sluice/internal/security/keystores"
)

// Deprecated: a part of sluice's implementation, not meant for embedders.
func LoadKeystore(path, password string) (tls.Certificate, error) {
	return keystores.LoadKeystore(path, password)
}

// Deprecated: a part of sluice's implementation, not meant for embedders.
func LoadTruststore(path, password string) (*x509.CertPool, error) {
	return keystores.LoadTruststore(path, password)
}

// Deprecated: a part of sluice's implementation, not meant for embedders.
func ParseKeystore(text []byte, password string) (tls.Certificate, error) {
	return keystores.ParseKeystore(text, password)
}

// Deprecated: a part of sluice's implementation, not meant for embedders.
func ParseTruststore(text []byte, password string) ([]*x509.Certificate, error) {
	trusted, _, err := keystores.ParseTruststore(text, password)
	return trusted, err
}

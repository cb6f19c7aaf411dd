package tlsprops

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"

	"github.com/sluicehq/sluice/internal/security/keystores"
	"github.com/sluicehq/sluice/internal/security/trust"
	"github.com/sluicehq/sluice/topologies"
)

// Client reads the settings of a sink that connects to host; nil when it is to speak
// plain TCP.
func Client(s topologies.Settings, host string) (*tls.Config, error) {
	if !s.Bool("ssl") {
		return nil, nil
	}
	config := &tls.Config{ServerName: host, InsecureSkipVerify: s.Bool("trust-all-certs")}
	if !config.InsecureSkipVerify {
		trusted, err := truststore(s)
		if err != nil {
			return nil, err
		}
		trustOnly(config, trusted, s.Bool("verify-hostname"))
	}
	limitVersions(s, config)
	return config, s.Err()
}

// HTTPS reads the settings of a sink that posts to a URL; nil when it is to trust whom
// the system trusts.
func HTTPS(s topologies.Settings) (*tls.Config, error) {
	trusted, err := truststore(s)
	if trusted == nil {
		return nil, err
	}
	return &tls.Config{RootCAs: trusted}, nil
}

// truststore is what the settings say is trusted; nil when they say nothing.
func truststore(s topologies.Settings) (*x509.CertPool, error) {
	path := firstOf(s, "FLUME_SSL_TRUSTSTORE_PATH", "truststore")
	if path == "" {
		return nil, nil
	}
	trusted, err := keystores.LoadTruststore(path, firstOf(s, "FLUME_SSL_TRUSTSTORE_PASSWORD", "truststore-password"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s: truststore: %w", s.Name(), err) // it may come
	}
	if err != nil {
		s.Fail("truststore", err.Error())
		return nil, s.Err()
	}
	return trusted, nil
}

// trustOnly accepts a certificate for config.ServerName that is signed by trusted, or by one of
// the system's CAs where that is nil. Unless named is true, it may be for any host.
func trustOnly(config *tls.Config, trusted *x509.CertPool, named bool) {
	host := config.ServerName
	config.InsecureSkipVerify = true // what follows takes its place
	config.VerifyConnection = func(state tls.ConnectionState) error {
		chains, err := trust.Chains(state.PeerCertificates, trusted)
		if err != nil || !named {
			return err
		}
		if err := trust.Host(chains, host); err != nil {
			return fmt.Errorf("%w; set hostname to a name that the certificate has, or accept any host with verify-hostname = false", err)
		}
		return nil
	}
}

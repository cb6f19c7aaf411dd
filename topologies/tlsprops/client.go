package tlsprops

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"sync"

	"github.com/sluicehq/sluice/internal/security/keystores"
	"github.com/sluicehq/sluice/internal/security/trust"
	"github.com/sluicehq/sluice/topologies"
)

// Client reads the settings of a sink that connects to host; nil when it is to speak
// plain TCP. log is told of a certificate that is taken though it is of another host.
func Client(s topologies.Settings, host string, log *slog.Logger) (*tls.Config, error) {
	if !s.Bool("ssl") {
		return nil, nil
	}
	config := &tls.Config{ServerName: host, InsecureSkipVerify: s.Bool("trust-all-certs")}
	if !config.InsecureSkipVerify {
		trusted, err := truststore(s)
		if err != nil {
			return nil, err
		}
		trustOnly(config, trusted, s.Bool("verify-hostname"), log)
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

// trustOnly checks who has signed a server's certificate: trusted, or the system's where
// it is nil. As in Flume it may be of any host, unless named is true: sinks reach
// collectors by address, alias or load balancer.
func trustOnly(config *tls.Config, trusted *x509.CertPool, named bool, log *slog.Logger) {
	host := config.ServerName
	var tell sync.Once
	config.InsecureSkipVerify = true // what follows takes its place
	config.VerifyConnection = func(state tls.ConnectionState) error {
		chains, err := trust.Chains(state.PeerCertificates, trusted)
		if err != nil {
			return err
		}
		first := state.PeerCertificates[0]
		err = trust.Host(chains, host)
		if named {
			return err
		}
		if err != nil && len(first.DNSNames)+len(first.IPAddresses) > 0 { // keytool names no host unless told to
			tell.Do(func() {
				log.Warn("the server's certificate does not match the host name, and verify-hostname = true", "err", err)
			})
		}
		return nil
	}
}

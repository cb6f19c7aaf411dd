// Package trust verifies the certificates of TLS peers as Java does, where crypto/tls would
// refuse more: a host may be named by the CN. It also checks revocation lists.
package trust

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"time"
)

// ForHost returns a copy of config, which may be nil, for one server. Unless config skips
// verification, [Chains] and [Host] take the place of crypto/tls's.
func ForHost(config *tls.Config, host string) *tls.Config {
	c := cmp.Or(config.Clone(), &tls.Config{})
	c.ServerName = cmp.Or(c.ServerName, host)
	if !c.InsecureSkipVerify {
		verify(c, c.ServerName)
	}
	return c
}

// AnyHost has config accept a trusted certificate whatever host it names.
func AnyHost(config *tls.Config) { verify(config, "") }

// verify checks the chain, the host unless it is empty, and then what c checked already.
func verify(c *tls.Config, host string) {
	roots, next := c.RootCAs, c.VerifyConnection
	c.InsecureSkipVerify = true // crypto/tls can skip the host only together with the chain
	c.VerifyConnection = func(state tls.ConnectionState) (err error) {
		if state.VerifiedChains, err = Chains(state.PeerCertificates, roots); err == nil && host != "" {
			err = Host(state.VerifiedChains, host)
		}
		if err != nil || next == nil {
			return err
		}
		return next(state)
	}
}

// DialFunc opens a connection.
type DialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// Dialer adds TLS to dial, with config [ForHost] of each address. timeout, unless it is zero,
// bounds the handshake.
func Dialer(dial DialFunc, config *tls.Config, timeout time.Duration) DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		host, _, err := net.SplitHostPort(address)
		if err != nil {
			return nil, err
		}
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		if timeout > 0 {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, timeout)
			defer cancel()
		}
		secure := tls.Client(conn, ForHost(config, host))
		if err := secure.HandshakeContext(ctx); err != nil {
			_ = conn.Close()
			return nil, err
		}
		return secure, nil
	}
}

// Transport has t dial HTTPS servers with [Dialer], and returns it. Through a proxy net/http
// does the handshake itself, so there a CN does not count.
func Transport(t *http.Transport) *http.Transport {
	dial := t.DialContext
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	t.DialTLSContext = Dialer(dial, t.TLSClientConfig, t.TLSHandshakeTimeout)
	return t
}

// Chains verifies the certificates that a peer sent, its own first, for any of the usages
// (by default a server's). Nil roots are the system's.
func Chains(sent []*x509.Certificate, roots *x509.CertPool, usages ...x509.ExtKeyUsage) ([][]*x509.Certificate, error) {
	if len(sent) == 0 {
		return nil, errors.New("the peer sent no certificate")
	}
	chains, err := sent[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: Pool(sent[1:]), KeyUsages: usages})
	if err == nil {
		return chains, nil
	}
	if weak := WeakSignature(sent); weak != nil {
		err = fmt.Errorf("%w (%w)", weak, err)
	}
	return nil, &tls.CertificateVerificationError{UnverifiedCertificates: sent, Err: err}
}

// WeakSignature names a certificate that Java may accept, but whose signature can be forged.
// That of a root does not matter.
func WeakSignature(chain []*x509.Certificate) error {
	weak := []x509.SignatureAlgorithm{x509.MD5WithRSA, x509.SHA1WithRSA, x509.ECDSAWithSHA1, x509.DSAWithSHA1, x509.DSAWithSHA256}
	for _, c := range chain {
		if slices.Contains(weak, c.SignatureAlgorithm) && !slices.Equal(c.RawIssuer, c.RawSubject) {
			return fmt.Errorf("the certificate %.80q is signed with %v, which is insecure; reissue it with SHA-256 by an RSA or EC key", c.Subject.CommonName, c.SignatureAlgorithm)
		}
	}
	return nil
}

// Host checks that the first certificate of the verified chains is for host. As in Java and
// RFC 2818, its CN counts if it has no DNS names, but never for an IP address.
func Host(chains [][]*x509.Certificate, host string) error {
	leaf := chains[0][0]
	err := leaf.VerifyHostname(host)
	if err == nil {
		return nil
	}
	byCN := x509.Certificate{DNSNames: []string{leaf.Subject.CommonName}}
	// crypto/x509 applies a CA's name constraints only to alternative names.
	constrained := slices.ContainsFunc(slices.Concat(chains...), func(c *x509.Certificate) bool {
		return len(c.PermittedDNSDomains)+len(c.ExcludedDNSDomains) > 0
	})
	if len(leaf.DNSNames) == 0 && net.ParseIP(host) == nil && !constrained && byCN.VerifyHostname(host) == nil {
		return nil
	}
	return &tls.CertificateVerificationError{UnverifiedCertificates: chains[0], Err: err}
}

// Pool holds the certificates.
func Pool(certificates []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range certificates {
		pool.AddCert(c)
	}
	return pool
}

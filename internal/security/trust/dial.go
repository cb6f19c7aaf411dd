package trust

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"net/http"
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

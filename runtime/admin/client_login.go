package admin

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"

	"github.com/sluicehq/sluice/internal/security/trust"
	"github.com/sluicehq/sluice/internal/text/servertext"
)

// Credentials are what a Client needs for a secured node.
type Credentials struct {
	// TLS holds the trusted CAs and the client's certificate. With it, a server that was
	// named without a scheme is asked over HTTPS; on loopback, over HTTP if it has no TLS.
	TLS *tls.Config
	// Authorization returns the value of that header for a request. It is sent only over
	// TLS, or to a loopback server that was named with http://.
	Authorization func(context.Context) (string, error)
}

// NeedsCredentials is false for a client of a node's socket, whose file mode is its check.
func (c *Client) NeedsCredentials() bool {
	if c.list != nil {
		return slices.ContainsFunc(c.list.members, (*member).NeedsCredentials)
	}
	return !c.socket
}

// LogIn has c use the credentials. Call it before the first request.
func (c *Client) LogIn(with Credentials) {
	if c.list != nil {
		for _, m := range c.list.members { // each decides by its own address whether they may be sent
			m.LogIn(with)
		}
		return
	}
	if c.socket {
		return
	}
	base := trust.Transport(&http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: with.TLS})
	c.http.Transport = loginTransport{base: base, authorization: with.Authorization, upgrade: with.TLS != nil && !c.hasScheme, noScheme: !c.hasScheme}
	// The transport would send the credentials to wherever a redirect points.
	c.http.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
}

type loginTransport struct {
	base          http.RoundTripper
	authorization func(context.Context) (string, error)
	upgrade       bool // try HTTPS first
	noScheme      bool // the user has not asked for plain HTTP
}

// errCredentials marks an error that occurred before anything was sent.
var errCredentials = errors.New("cannot get credentials")

// errWithheld marks a 401 to a request that went without the credentials.
var errWithheld = errors.New("the credentials were not sent, since the connection has no TLS")

func (t loginTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if !t.upgrade {
		return t.send(r, r.URL.Scheme)
	}
	res, err := t.send(r, "https")
	if _, plain := errors.AsType[tls.RecordHeaderError](err); plain && isLoopback(r.URL.Hostname()) {
		return t.send(r, "http")
	}
	return res, err
}

func (t loginTransport) send(r *http.Request, scheme string) (_ *http.Response, err error) {
	r = r.Clone(r.Context())
	r.URL.Scheme = scheme
	// Any local user may hold a loopback port, and answer that it has no TLS.
	safe := scheme == "https" || !t.noScheme && isLoopback(r.URL.Hostname())
	wanted := t.authorization != nil && r.Header.Get("Authorization") == ""
	if wanted && safe {
		header, err := t.authorization(r.Context())
		if err != nil {
			return nil, fmt.Errorf("%w: %w", errCredentials, err)
		}
		r.Header.Set("Authorization", header)
	}
	if r.GetBody != nil {
		if r.Body, err = r.GetBody(); err != nil {
			return nil, err
		}
	}
	res, err := t.base.RoundTrip(r)
	if err == nil && wanted && !safe && res.StatusCode == http.StatusUnauthorized {
		_ = res.Body.Close()
		return nil, errWithheld
	}
	return res, err
}

// explainTLS says what to do about a request that failed over TLS or for want of it, or returns nil.
func (c *Client) explainTLS(err error) error {
	var unverified *tls.CertificateVerificationError
	var alert *net.OpError
	var advice string
	switch {
	case errors.Is(err, errCredentials):
		return servertext.WithoutURL(err)
	case errors.Is(err, errWithheld):
		return &remoteError{fmt.Sprintf("%s asks for a login, and %v: use --server https://HOST:PORT with a node that has --http-tls, "+
			"or on loopback allow clear text with --server http://127.0.0.1:PORT", c.server, errWithheld), ErrUnauthenticated}
	case errors.Is(err, http.ErrSchemeMismatch):
		advice = "the node has no TLS there: start it with --http-tls, or use --server http://HOST:PORT"
	case errors.As(err, &unverified):
		advice = "give the node's CA as ssl.truststore.location in --command-config FILE, and use a name from its certificate in --server"
	case errors.As(err, &alert) && alert.Op == "remote error":
		advice = "the node refused the handshake: check ssl.keystore.location in --command-config FILE"
	default:
		return nil
	}
	explained := &remoteError{fmt.Sprintf("cannot connect to %s (%v); %s", c.server, servertext.WithoutURL(err), advice), ErrUnreachable}
	if alert != nil { // a refused login is an answer
		return explained
	}
	return &outage{explained, fmt.Sprintf("%v; %s", servertext.WithoutURL(err), advice)}
}

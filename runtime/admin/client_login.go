package admin

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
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

func isLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.Unmap().IsLoopback()
}

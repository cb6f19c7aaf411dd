package http

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/url"
)

// Verify implements api.Verifier. It only connects: a server may take any request,
// whatever its method, for an event.
func (h *client) Verify(ctx context.Context) error {
	u, err := url.Parse(h.endpoint)
	if err != nil {
		return err
	}
	plain := &net.Dialer{Timeout: h.connect}
	dial, port, next := plain.DialContext, "80", "check endpoint, and that the server is running"
	if u.Scheme == "https" {
		dial, port, next = (&tls.Dialer{NetDialer: plain, Config: h.tls}).DialContext, "443", "check endpoint and truststore, and that the server is running"
	}
	address := net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), port))
	conn, err := dial(ctx, "tcp", address)
	if err != nil {
		return fmt.Errorf("connect to %s: %w; %s", address, err, next)
	}
	_ = conn.Close()
	return nil
}

// Verified implements api.PartialVerifier.
func (h *client) Verified() (checked, unchecked string) {
	checked = "reachable"
	if u, err := url.Parse(h.endpoint); err == nil && u.Scheme == "https" {
		checked += ", certificate trusted"
	}
	return checked, "the path, credentials and write access (no request was sent)"
}

// Package httpclient makes the HTTP client of a sink.
package httpclient

import (
	"crypto/tls"
	"net"
	"net/http"
	"time"

	"github.com/sluicehq/sluice/internal/security/trust"
)

// New returns a client that keeps one idle connection to each host: for ever if idleTimeout is 0.
func New(config *tls.Config, connectTimeout, idleTimeout time.Duration) *http.Client {
	return &http.Client{
		Transport: trust.Transport(&http.Transport{
			DialContext: (&net.Dialer{Timeout: connectTimeout}).DialContext, TLSClientConfig: config,
			TLSHandshakeTimeout: connectTimeout, MaxIdleConnsPerHost: 1, IdleConnTimeout: idleTimeout,
		}),
		// A redirect would carry events and credentials to a host that is not configured.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

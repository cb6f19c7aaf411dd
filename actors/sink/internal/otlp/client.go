package otlp

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/internal/otlp"
	"github.com/sluicehq/sluice/actors/sink/internal/httpclient"
	"github.com/sluicehq/sluice/internal/client/stall"
	"github.com/sluicehq/sluice/internal/encoding/compression"
	"github.com/sluicehq/sluice/internal/text/servertext"
)

const responseBytesMax = 64 << 10

type client struct {
	settings
	http *http.Client
	zip  compression.AppendFunc
}

func newClient(c settings) *client {
	return &client{settings: c, zip: compression.Gzip.Dedicated(), http: httpclient.New(c.tls, c.connectTimeout, time.Minute)}
}

// post sends an encoded request. A response other than success is a *statusError.
func (c *client) post(ctx context.Context, body []byte) (otlp.Partial, error) {
	if c.gzip {
		body = c.zip(nil, body) // a new buffer: the transport may still read the last
	}
	ctx, cancel := stall.WithTimeout(ctx, c.requestTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, c.url, bytes.NewReader(body))
	if err != nil {
		return otlp.Partial{}, c.unreachable(err)
	}
	request.Header = c.header.Clone()
	response, err := c.http.Do(request)
	if err != nil {
		return otlp.Partial{}, c.unreachable(err)
	}
	defer func() { _ = response.Body.Close() }()
	text, _ := io.ReadAll(io.LimitReader(response.Body, responseBytesMax)) // the status counts, whatever follows
	contentType := response.Header.Get("Content-Type")
	encoding, notOTLP := otlp.EncodingOf(contentType)
	failure := &statusError{url: c.shown, code: response.StatusCode, retryAfter: httpclient.RetryAfter(response.Header)}
	quote := func(message string) string {
		return servertext.OneLine(httpclient.Hide(message, c.secrets, request.URL))
	}
	switch {
	case strings.HasPrefix(contentType, "text/html"): // a login page or a proxy, also with 200 or 400
		failure.page = true
	case response.StatusCode/100 == 2:
		partial := encoding.DecodeResponse(text)
		partial.Message = quote(partial.Message)
		return partial, nil
	case notOTLP != nil:
		failure.message = quote(string(text))
	default:
		failure.message = quote(encoding.DecodeStatus(text))
	}
	return otlp.Partial{}, failure
}

func (c *client) unreachable(err error) error {
	err = servertext.WithoutURL(err)
	next := "check that endpoint has the OTLP/HTTP port (4318, not gRPC's 4317), and that the server is running"
	if errors.As(err, new(*tls.CertificateVerificationError)) {
		next = "set truststore to the server's CA certificate, and use a host name that its certificate lists"
	}
	return fmt.Errorf("cannot reach %s: %w; %s", c.shown, err, next)
}

type statusError struct {
	url, message string
	code         int
	page         bool // the body is HTML
	retryAfter   time.Duration
}

// badData reports whether the receiver has refused the content. Proxies and Go's TLS
// servers also answer 400, to a request for the wrong scheme.
func (e *statusError) badData() bool {
	return e.code == http.StatusBadRequest && !e.page && !strings.Contains(e.message, "HTTPS")
}

func (e *statusError) Error() string {
	next := "check that endpoint is the URL of an OTLP/HTTP receiver for logs"
	switch {
	case e.code == http.StatusUnauthorized, e.code == http.StatusForbidden:
		next = "check token or headers"
	case e.code == http.StatusUnsupportedMediaType:
		next = "try another encoding or compression"
	case e.code == http.StatusTooManyRequests, e.code >= 500:
		next = "check the receiver's load and log"
	case e.page && e.code/100 == 2:
		return fmt.Sprintf("%s answered with a web page; %s", e.url, next)
	}
	return fmt.Sprintf("%s answered HTTP %d: %s; %s", e.url, e.code, cmp.Or(e.message, http.StatusText(e.code)), next)
}

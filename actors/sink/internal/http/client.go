package http

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/httpclient"
	"github.com/sluicehq/sluice/internal/client/stall"
	"github.com/sluicehq/sluice/internal/encoding/compression"
	"github.com/sluicehq/sluice/internal/text/servertext"
)

// answerMax is how much of an answer is read so that its connection can be used again.
const answerMax = 64 << 10

// client posts requests, one at a time.
type client struct {
	httpSettings
	env  api.Env
	http *http.Client
	zip  compression.AppendFunc
}

func newClient(settings httpSettings, env api.Env) *client {
	return &client{httpSettings: settings, env: env, zip: compression.Gzip.Dedicated(), http: httpclient.New(settings.tls, settings.connect, 0)}
}

// response is what a server has said to a request.
type response struct {
	status     int
	message    string // one line without secrets; empty after a success
	retryAfter time.Duration
	badRow     bool // the body matches clickHouseBadRow
}

// clickHouseBadRow matches ClickHouse's parse errors. Some have status 500, as overload has.
var clickHouseBadRow = regexp.MustCompile(`(?s)^Code: \d+.*DB::.*\(at row \d+\)`)

// clickHouseError matches a body that is one of ClickHouse's errors. It comes with status 200 if the
// server has sent that already, as with send_progress_in_http_headers.
var clickHouseError = regexp.MustCompile(`^Code: \d+[.,] .*DB::`)

func (r response) success() bool { return r.status/100 == 2 }

// post sends body, which the transport may still read after post has returned.
func (c *client) post(ctx context.Context, body []byte) (response, error) {
	if c.gzip {
		body = c.zip(make([]byte, 0, len(body)/4), body)
	}
	ctx, cancel := stall.WithTimeout(ctx, c.connect+c.request)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, c.endpoint, bytes.NewReader(body))
	if err != nil {
		return response{}, c.unreachable(err)
	}
	request.Header.Set("Content-Type", c.contentType)
	request.Header.Set("Accept", c.accept)
	if c.gzip {
		request.Header.Set("Content-Encoding", "gzip")
	}
	maps.Copy(request.Header, c.header)
	answer, err := c.http.Do(request)
	if err != nil {
		return response{}, c.unreachable(err)
	}
	defer func() { _ = answer.Body.Close() }()
	text, _ := io.ReadAll(io.LimitReader(answer.Body, answerMax)) // the status is known, whatever comes of the rest
	r := response{status: answer.StatusCode}
	if r.success() && (clickHouseError.Match(text) || answer.Header.Get("X-ClickHouse-Exception-Code") != "") {
		r.status = http.StatusInternalServerError
	}
	if r.success() {
		c.env.Counters.BytesWrote.Add(int64(len(body)))
		return r, nil
	}
	r.message = servertext.OneLine(httpclient.Hide(string(text), c.header, request.URL))
	r.badRow = r.status == http.StatusInternalServerError && clickHouseBadRow.Match(text)
	r.retryAfter = httpclient.RetryAfter(answer.Header)
	return r, nil
}

func (c *client) unreachable(err error) error {
	c.env.Counters.ConnectionFailed.Add(1)
	err = servertext.WithoutURL(err)
	return fmt.Errorf("post to %s: %w", c.shown, err)
}

// failure is the error for a response whose events are retried.
func (c *client) failure(r response) error {
	text := fmt.Sprintf("%s returned HTTP status %d", c.shown, r.status)
	if r.message != "" {
		text += ": " + r.message
	}
	switch {
	case r.status/100 == 3:
		text += "; redirects are not followed, so set endpoint to the new URL"
	case r.status == http.StatusUnauthorized, r.status == http.StatusForbidden:
		text += "; check token or headers"
	case r.status == http.StatusUnsupportedMediaType:
		text += "; check contentTypeHeader and compression"
	}
	return errors.New(text)
}

// Close implements api.Sink.
func (c *client) Close() error {
	c.http.CloseIdleConnections()
	return nil
}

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

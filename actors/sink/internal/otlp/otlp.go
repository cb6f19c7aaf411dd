// Package otlp is the otlp sink: it sends events as log records by OTLP/HTTP.
package otlp

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/internal/otlp"
	"github.com/sluicehq/sluice/actors/internal/tlsprops"
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/httpclient"
	"github.com/sluicehq/sluice/internal/client/stall"
	"github.com/sluicehq/sluice/internal/encoding/compression"
	"github.com/sluicehq/sluice/internal/text/servertext"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

type sink struct {
	*client
	env api.Env

	// limit, unless 0, bounds the events of a batch after a split one has failed halfway. A receiver
	// with a rate limit would otherwise get the same first half for ever.
	limit int

	// The last Retry-After, and the failure that it came with.
	notBefore time.Time
	throttled error
}

// event is a place in a batch.
type event struct {
	slab *record.Slab
	i    int
}

// New makes an otlp sink.
func New(s topologies.Settings, env api.Env) (api.Sink, error) {
	c, err := readSettings(s)
	if err != nil {
		return nil, err
	}
	return &sink{client: newClient(c), env: env}, nil
}

// Most implements api.Sized.
func (s *sink) Most(batch int) int { return min(batch, cmp.Or(s.limit, batch)) }

func (s *sink) Deliver(ctx context.Context, batch *api.Batch) error {
	// An error rather than a sleep, so that a sink group can use another sink meanwhile.
	if left := time.Until(s.notBefore); left > 0 {
		return fmt.Errorf("%w (Retry-After: %v left)", s.throttled, left.Round(time.Second))
	}
	events := make([]event, 0, batch.Len())
	_ = batch.Each(func(slab *record.Slab, i int) error {
		events = append(events, event{slab, i})
		return nil
	})
	return s.send(ctx, events)
}

func (s *sink) send(ctx context.Context, events []event) error {
	builder := otlp.NewBuilder(s.resource)
	for _, e := range events {
		builder.Add(e.slab, e.i)
	}
	body := s.encoding.Encode(&builder.Request)
	if len(body) > s.maxBytes && len(events) > 1 {
		return s.sendHalves(ctx, events)
	}
	partial, err := s.post(ctx, body)
	var status *statusError
	switch {
	case err == nil:
		s.env.Counters.BytesWrote.Add(int64(len(body)))
		s.notePartial(events, partial)
		if len(events) == s.limit && len(body) <= s.maxBytes/2 {
			s.limit *= 2
		}
	case !errors.As(err, &status):
		s.env.Counters.ConnectionFailed.Add(1)
		return err
	case status.code == http.StatusRequestEntityTooLarge && len(events) > 1:
		return s.sendHalves(ctx, events)
	case status.code == http.StatusRequestEntityTooLarge, status.badData():
		s.deadLetters(events, fmt.Sprint("http ", status.code), cmp.Or(status.message, http.StatusText(status.code)))
	default:
		// OTLP lets a client drop the data for all but 429, 502, 503 and 504. A wrong token or
		// path would then empty the channel.
		s.notBefore, s.throttled = time.Now().Add(status.retryAfter), err
		return err
	}
	return nil
}

func (s *sink) sendHalves(ctx context.Context, events []event) error {
	if err := s.send(ctx, events[:len(events)/2]); err != nil {
		return err
	}
	err := s.send(ctx, events[len(events)/2:])
	if err != nil {
		s.limit = s.Most(len(events) / 2)
	}
	return err
}

// notePartial handles a partial success, which must not be retried, and does not say
// which records were rejected. Only keeping them all loses none.
func (s *sink) notePartial(events []event, p otlp.Partial) {
	reason := p.Message
	switch {
	case p.Rejected >= int64(len(events)):
		s.deadLetters(events, "rejected", reason)
	case p.Rejected > 0:
		s.env.Counters.EventWriteFail.Add(p.Rejected)
		s.deadLetters(events, "partly_rejected", fmt.Sprintf("%d of the %d records of its request were rejected: %s", p.Rejected, len(events), reason))
	case reason != "":
		s.env.Log.Warn("the receiver has accepted the log records with a warning", "warning", reason)
	}
}

func (s *sink) deadLetters(events []event, code, reason string) {
	for _, e := range events {
		s.env.DeadLetter(e.slab, e.i, code, reason)
	}
}

// Verify implements api.Verifier with a request that has no log records.
func (s *sink) Verify(ctx context.Context) error {
	_, err := s.post(ctx, s.encoding.Encode(new(otlp.Request)))
	if status, ok := errors.AsType[*statusError](err); ok && status.code == http.StatusUnprocessableEntity && !status.page {
		return nil // Loki's answer to an empty request
	}
	return err
}

// Verified implements api.PartialVerifier.
func (s *sink) Verified() (checked, unchecked string) {
	return "reachable, answers an empty request", "whether it accepts the log records"
}

func (s *sink) Close() error {
	s.http.CloseIdleConnections()
	return nil
}

type settings struct {
	url      string // its query may hold a secret
	shown    string // without its secrets
	encoding otlp.Encoding
	gzip     bool
	header   http.Header
	secrets  http.Header // those of the configuration
	resource map[string]string
	maxBytes int
	tls      *tls.Config

	connectTimeout, requestTimeout time.Duration
}

func readSettings(s topologies.Settings) (c settings, err error) {
	is := func(property, word string) bool {
		return strings.EqualFold(strings.TrimSpace(s.String(property)), word)
	}
	c = settings{
		encoding: otlp.Protobuf, gzip: is("compression", "gzip"), header: http.Header{"User-Agent": {"sluice"}}, secrets: httpclient.ReadHeaders(s), resource: map[string]string{}, maxBytes: s.Int("maxRequestBytes"),
		connectTimeout: s.Duration("connectTimeout"), requestTimeout: s.Duration("requestTimeout"),
	}
	maps.Copy(c.header, c.secrets)
	if is("encoding", "json") {
		c.encoding = otlp.JSON
	}
	if c.header.Set("Content-Type", string(c.encoding)); c.gzip {
		c.header.Set("Content-Encoding", "gzip")
	}
	for _, name := range s.Keys("resource.") {
		c.resource[name] = s.String("resource." + name)
	}
	u := readEndpoint(s)
	if u == nil {
		return c, s.Err()
	}
	c.url, c.shown = u.String(), httpclient.Shown(u)
	if u.Scheme == "https" {
		if c.tls, err = tlsprops.MutualHTTPS(s); err != nil {
			return c, err
		}
	}
	return c, s.Err()
}

func readEndpoint(s topologies.Settings) *url.URL {
	u, err := url.Parse(strings.TrimSpace(s.String("endpoint")))
	if err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https" {
		s.Fail("endpoint", "want a URL such as http://collector:4318")
		return nil
	}
	if port, err := strconv.ParseUint(u.Port(), 10, 16); u.Port() != "" && (err != nil || port == 0) {
		s.Fail("endpoint", "it needs a port from 1 to 65535")
	}
	if u.User != nil {
		s.Fail("endpoint", "it holds credentials; move them to token or headers.Authorization")
	}
	if !strings.HasSuffix(u.Path, otlp.Path) {
		u.Path = cmp.Or(u.Path, "/")
		u = u.JoinPath(otlp.Path)
	}
	return u
}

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

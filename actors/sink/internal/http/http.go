// Package http is the http sink: it posts each event to a URL.
package http

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/internal/trust"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/tlsprops"
)

// httpSink posts the body of each event to a URL. The status of the answer says what
// becomes of the event: see onStatus.
type httpSink struct {
	httpSettings
	env    api.Env
	client *http.Client
	pause  time.Duration // before the next request, where an event counts and the server is to rest
}

type httpSettings struct {
	endpoint            string
	contentType, accept string
	connect, request    time.Duration
	rollback, backoff   statuses
	tls                 *tls.Config // nil: the system's
}

// The pauses between requests to a server that is to rest, as between Flume's polls.
const (
	httpPauseStep = time.Second
	httpPauseMax  = 5 * time.Second
)

// answerMax is how much of an answer is read so that its connection can be used again.
const answerMax = 64 << 10

func readHTTPSettings(s topologies.Settings, env api.Env) (httpSettings, error) {
	h := httpSettings{
		endpoint: s.String("endpoint"), contentType: s.String("contentTypeHeader"), accept: s.String("acceptHeader"),
		connect: s.Duration("connectTimeout"), request: s.Duration("requestTimeout"),
		rollback: readStatuses(s, "rollback.", "defaultRollback"), backoff: readStatuses(s, "backoff.", "defaultBackoff"),
	}
	u, err := url.Parse(h.endpoint)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		s.Fail("endpoint", "it must be a URL such as http://host:8080/path")
		return h, s.Err()
	}
	if port, err := strconv.Atoi(u.Port()); u.Hostname() == "" || u.Port() != "" && (err != nil || port < 1 || port > 65535) {
		s.Fail("endpoint", "it needs a host, and a port from 1 to 65535 if it has one")
	}
	for _, header := range []string{"contentTypeHeader", "acceptHeader"} {
		if strings.ContainsFunc(s.String(header), func(r rune) bool { return r < ' ' && r != '\t' || r == 0x7f }) {
			s.Fail(header, "an HTTP header cannot contain control characters")
		}
	}
	if u.Scheme == "https" {
		if h.tls, err = tlsprops.HTTPS(s); err != nil {
			return h, err
		}
	}
	if !env.Compat { // with Flume's defaults an event that was taken comes again for ever
		for _, rule := range []statuses{h.rollback, h.backoff} {
			if _, said := rule.said["2XX"]; !said {
				rule.said["2XX"] = false
			}
		}
	}
	return h, s.Err()
}

var statusName = regexp.MustCompile(`^[1-5]([0-9][0-9]|XX)$`)

// statuses answer yes or no for the status of an answer.
type statuses struct {
	said      map[string]bool // of "503", or of its group "5XX"
	otherwise bool
}

func readStatuses(s topologies.Settings, prefix, otherwise string) statuses {
	said := map[string]bool{}
	for _, status := range s.Keys(prefix) {
		if !statusName.MatchString(status) {
			s.Fail(prefix+status, "it must name a status such as 503, or a group such as 5XX")
			continue
		}
		said[status] = s.Bool(prefix + status)
	}
	return statuses{said, s.Bool(otherwise)}
}

// is looks for the exact status before its group.
func (r statuses) is(status int) bool {
	for _, name := range []string{strconv.Itoa(status), strconv.Itoa(status/100) + "XX"} {
		if yes, ok := r.said[name]; ok {
			return yes
		}
	}
	return r.otherwise
}

// New makes an http sink.
func New(s topologies.Settings, env api.Env) (api.Sink, error) {
	settings, err := readHTTPSettings(s, env)
	return &httpSink{httpSettings: settings, env: env, client: &http.Client{
		Transport: trust.Transport(&http.Transport{
			TLSClientConfig:     settings.tls,
			DialContext:         (&net.Dialer{Timeout: settings.connect}).DialContext,
			TLSHandshakeTimeout: settings.connect, MaxIdleConnsPerHost: 1,
		}),
		// Following would turn a POST into a GET, which carries nothing.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}, err
}

// Most is one: each event is answered for itself, and only the one that was refused is
// to come again.
func (h *httpSink) Most(int) int { return 1 }

// Deliver posts the events of batch one after the other.
func (h *httpSink) Deliver(ctx context.Context, batch *api.Batch) error {
	return batch.Each(func(s *record.Slab, i int) error {
		if len(s.Body(i)) == 0 {
			return nil // there is nothing to post
		}
		if err := h.rest(ctx); err != nil {
			return err
		}
		status, err := h.post(ctx, s.Body(i))
		if err != nil {
			h.env.Counters.ConnectionFailed.Add(1)
			return fmt.Errorf("post to %s: %w", h.endpoint, err)
		}
		return h.onStatus(status, s, i)
	})
}

// rest waits as long as the last answer asked for.
func (h *httpSink) rest(ctx context.Context) error {
	if h.pause == 0 {
		return context.Cause(ctx)
	}
	select {
	case <-time.After(h.pause):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (h *httpSink) post(ctx context.Context, body []byte) (status int, err error) {
	ctx, cancel := context.WithTimeout(ctx, h.connect+h.request)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, h.endpoint, bytes.NewReader(body))
	if err != nil {
		return 0, err
	}
	r.Header.Set("Content-Type", h.contentType)
	r.Header.Set("Accept", h.accept)
	answer, err := h.client.Do(r)
	if err != nil {
		return 0, err
	}
	defer answer.Body.Close()
	_, _ = io.CopyN(io.Discard, answer.Body, answerMax) // the status is known, whatever comes of the rest
	return answer.StatusCode, nil
}

// onStatus does what the configuration says of a status: the event comes again
// (rollback), or it is done with. One that is done with though the server did not
// take it goes to the dead letters.
func (h *httpSink) onStatus(status int, s *record.Slab, i int) error {
	if h.rollback.is(status) {
		h.pause = 0 // the channel's
		return fmt.Errorf("%s returned HTTP status %d", h.endpoint, status)
	}
	if h.backoff.is(status) {
		h.pause = min(h.pause+httpPauseStep, httpPauseMax)
	} else {
		h.pause = 0
	}
	if status/100 != 2 {
		h.env.DeadLetter(s, i, "http "+strconv.Itoa(status), strings.ToLower(http.StatusText(status)))
	}
	return nil
}

func (h *httpSink) Close() error {
	h.client.CloseIdleConnections()
	return nil
}

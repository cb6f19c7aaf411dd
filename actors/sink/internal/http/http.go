// Package http is the http sink: it posts events to a URL, one by one or in batches.
package http

import (
	"context"
	"crypto/tls"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/internal/tlsprops"
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/httpclient"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

// httpSink posts the body of each event to a URL. The status of the answer says what
// becomes of the event: see onStatus.
type httpSink struct {
	*client
	pacer
}

type httpSettings struct {
	endpoint            string
	shown               string // endpoint without its secrets
	contentType, accept string
	connect, request    time.Duration
	rollback, backoff   statuses
	tls                 *tls.Config // nil: the system's
	header              http.Header // of the configuration; its values are secret
	format              format
	gzip                bool
	batchSize, maxBytes int
}

// The pauses between requests to a server that is to rest, as between Flume's polls.
const (
	httpPauseStep = time.Second
	httpPauseMax  = 5 * time.Second
)

func readHTTPSettings(s topologies.Settings, env api.Env) (httpSettings, error) {
	h := httpSettings{
		endpoint: s.String("endpoint"), contentType: s.String("contentTypeHeader"), accept: s.String("acceptHeader"),
		connect: s.Duration("connectTimeout"), request: s.Duration("requestTimeout"),
		rollback: readStatuses(s, "rollback.", "defaultRollback"), backoff: readStatuses(s, "backoff.", "defaultBackoff"),
		header: httpclient.ReadHeaders(s), format: readFormat(s), gzip: word(s, "compression") == "gzip",
		batchSize: s.Int("batchSize"), maxBytes: s.Int("maxRequestBytes"),
	}
	if !s.Has("contentTypeHeader") {
		h.contentType = h.format.mediaType()
	}
	u, err := url.Parse(h.endpoint)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		s.Fail("endpoint", "it must be a URL such as http://host:8080/path")
		return h, s.Err()
	}
	h.shown = httpclient.Shown(u)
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
	if !env.Compat || h.format.batch != batchNone { // with Flume's defaults an event that was taken comes again for ever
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

// says looks up a status as the method "is" does, but ignores the default.
func (r statuses) says(status int) bool { return statuses{said: r.said}.is(status) }

// New makes an http sink.
func New(s topologies.Settings, env api.Env) (api.Sink, error) {
	settings, err := readHTTPSettings(s, env)
	if err != nil {
		return nil, err
	}
	c := newClient(settings, env)
	if settings.format.batch != batchNone {
		return newBatchSink(c), nil
	}
	return &httpSink{client: c}, nil
}

// Most is one: each event is answered for itself, and only the one that was refused is
// to come again.
func (h *httpSink) Most(int) int { return 1 }

// Deliver posts the events of batch one after the other.
func (h *httpSink) Deliver(ctx context.Context, batch *api.Batch) error {
	return batch.Each(func(s *record.Slab, i int) error {
		if h.format.skips(s, i) {
			return nil
		}
		body, err := h.format.append(nil, s, i)
		if err != nil {
			h.env.DeadLetter(s, i, codeSerialize, err.Error())
			return nil
		}
		if err := h.rest(ctx); err != nil {
			return err
		}
		answer, err := h.post(ctx, body)
		if err != nil {
			return err
		}
		return h.onStatus(answer, s, i)
	})
}

// pacer applies backoff between deliveries.
type pacer struct {
	pause time.Duration // before the next one
}

// rest waits as long as the last answer asked for.
func (p *pacer) rest(ctx context.Context) error {
	backoff.Sleep(ctx, p.pause)
	return context.Cause(ctx)
}

// paceBy lengthens the pause, or ends it.
func (p *pacer) paceBy(backOff bool) {
	if backOff {
		p.pause = min(p.pause+httpPauseStep, httpPauseMax)
	} else {
		p.pause = 0
	}
}

// onStatus does what the configuration says of a status: the event comes again
// (rollback), or it is done with. One that is done with though the server did not
// take it goes to the dead letters.
func (h *httpSink) onStatus(answer response, s *record.Slab, i int) error {
	status := answer.status
	if h.rollback.is(status) {
		h.pause = 0 // the channel's
		return h.failure(answer)
	}
	h.paceBy(h.backoff.is(status))
	if status/100 != 2 {
		h.env.DeadLetter(s, i, "http "+strconv.Itoa(status), strings.ToLower(http.StatusText(status)))
	}
	return nil
}

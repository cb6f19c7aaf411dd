// Package otlp is the otlp sink: it sends events as log records by OTLP/HTTP.
package otlp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/sluicehq/sluice/actors/internal/otlp"
	"github.com/sluicehq/sluice/actors/sink/api"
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

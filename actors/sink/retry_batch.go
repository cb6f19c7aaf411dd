package sink

import (
	"errors"
	"net"
	"time"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/sink/internal/private"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/persistence/record"
)

// isolation finds the event that makes a batch fail, by halving the batch after each failure,
// and counts the failures of single events. The zero value does nothing.
type isolation struct {
	after    int // failures of an event that make it a dead letter; 0: never
	limit    int // on the size of a batch, while there are suspects
	suspects int // events of the last failed batch that are still in the channel
	failures map[eventPlace]failures
}

// eventPlace identifies an event across retries.
type eventPlace struct {
	origin string
	offset record.Offset
}

type failures struct {
	count int
	last  string
}

// trackedMax bounds isolation.failures, in which events that another sink delivered would stay.
const trackedMax = 1024

func placeOf(l *channel.Lease) eventPlace { return eventPlace{l.Origin, l.First} }

// most limits the size of the next batch.
func (s *isolation) most(batch int) int {
	if s.suspects > 0 {
		return min(batch, s.limit)
	}
	return batch
}

// failed notes that a delivery of records events, from the start of l on, failed.
func (s *isolation) failed(l *channel.Lease, records int, err error) {
	if s.after == 0 || schema.Retryable(err) {
		return
	}
	s.limit, s.suspects = (records+1)/2, records
	if records > 1 || l.Records > 1 {
		return
	}
	if s.failures == nil || len(s.failures) >= trackedMax {
		s.failures = map[eventPlace]failures{}
	}
	s.failures[placeOf(l)] = failures{s.failures[placeOf(l)].count + 1, err.Error()}
}

// done notes that the events of l have left the channel.
func (s *isolation) done(l *channel.Lease) {
	if s.suspects > 0 {
		s.suspects -= l.Records
		delete(s.failures, placeOf(l))
	}
}

// exhausted returns the failures of l if it is one event that has had all its attempts.
func (s *isolation) exhausted(l *channel.Lease) (failures, bool) {
	if l.Records != 1 || len(s.failures) == 0 {
		return failures{}, false
	}
	f := s.failures[placeOf(l)]
	return f, f.count >= s.after
}

// shrink halves a sink's batches while they time out. A proxy on the way can take a whole
// request into its buffers, and the sink then cannot tell a slow link from a silent server.
// The zero value limits nothing.
type shrink struct {
	limit   int           // events; 0: none
	timeout time.Duration // how long the last delivery that timed out took
	worked  time.Duration // how long full batches have taken since limit last changed
}

const (
	// A delivery that fails sooner than shortestTimeout only repeats an earlier error.
	shortestTimeout = time.Second
	// Batches double if they are quick, and else after working for probeAfter timeouts:
	// the server may take long whatever their size.
	probeAfter = 20
)

// timeoutError is the Timeout method of net.Error.
type timeoutError interface {
	error
	Timeout() bool
}

// most limits the size of the next batch.
func (s *shrink) most(batch int) int {
	if s.limit > 0 {
		return min(batch, s.limit)
	}
	return batch
}

// note records the outcome of a delivery.
func (s *shrink) note(events int, took time.Duration, err error) {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return // nothing was sent
	}
	failure, ok := errors.AsType[timeoutError](err)
	switch {
	case ok && failure.Timeout() && took >= shortestTimeout:
		*s = shrink{limit: (events + 1) / 2, timeout: took}
	case err == nil && s.limit > 0 && events >= s.limit:
		s.worked += took
		if took < s.timeout/4 || s.worked >= probeAfter*s.timeout {
			s.limit = 2 * events
			s.worked = 0
		}
	}
}

// A refused batch grows by lookaheadFactor with each retry, until it reaches one of the limits.
const (
	lookaheadFactor    = 4
	lookaheadEventsMax = 10_000
	lookaheadBytesMax  = 8 << 20
)

// lookaheadAfter returns how many events the take after a delivery of l may have, whatever the
// batch size. It is 0 unless err is a private.Ambiguous.
func lookaheadAfter(l *channel.Lease, err error) int {
	if _, ok := errors.AsType[private.Ambiguous](err); !ok {
		return 0
	}
	if l.Bytes >= lookaheadBytesMax {
		return l.Records
	}
	return min(lookaheadFactor*l.Records, lookaheadEventsMax)
}

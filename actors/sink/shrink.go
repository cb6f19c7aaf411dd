package sink

import (
	"errors"
	"net"
	"time"
)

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

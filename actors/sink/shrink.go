package sink

import (
	"errors"
	"time"
)

// shrink halves a sink's batches while they time out. A proxy on the way can take a whole
// request into its buffers, and the sink then cannot tell a slow link from a silent server.
// The zero value limits nothing.
type shrink struct {
	limit   int           // events; 0: none
	timeout time.Duration // how long the last delivery that timed out took
}

// timeoutError is what the errors of package net, and others like them, have.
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

// note takes the outcome of a delivery of so many events.
func (s *shrink) note(events int, took time.Duration, err error) {
	failure, ok := errors.AsType[timeoutError](err)
	switch {
	case ok && failure.Timeout():
		s.limit = (events + 1) / 2
		s.timeout = took
	case err == nil && s.limit > 0 && events >= s.limit && took < s.timeout/4:
		s.limit = 2 * events
	}
}

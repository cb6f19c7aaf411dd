// Package backoff computes exponential retry delays. It has no randomness and no
// state, so deterministic step functions can use it too.
package backoff

import (
	"context"
	"time"
)

// Policy doubles the delay with each failure, from Min up to Max.
type Policy struct{ Min, Max time.Duration }

// Delay returns the wait before retry number attempt, counted from 0.
func (p Policy) Delay(attempt int) time.Duration {
	// Shifting Max down cannot overflow, as shifting Min up would.
	if attempt = max(attempt, 0); p.Min > p.Max>>attempt {
		return p.Max
	}
	return p.Min << attempt
}

// Wait sleeps for Delay(attempt). It returns ctx's error if ctx ends first.
func (p Policy) Wait(ctx context.Context, attempt int) error {
	timer := time.NewTimer(p.Delay(attempt))
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

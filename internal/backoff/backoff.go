// Package backoff computes exponential retry delays, and waits. It has no randomness and no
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
	Sleep(ctx, p.Delay(attempt))
	return ctx.Err()
}

// Sleep waits for d, or until ctx ends, and reports whether ctx is still alive.
// It returns at once if d is not positive.
func Sleep(ctx context.Context, d time.Duration) bool {
	if d > 0 {
		timer := time.NewTimer(d)
		defer timer.Stop()
		select {
		case <-timer.C:
		case <-ctx.Done():
		}
	}
	return ctx.Err() == nil
}

// Package backoff computes exponential retry delays, waits and retries. It has no randomness and no
// state, so deterministic step functions can use it too.
package backoff

import (
	"context"
	"errors"
	"math"
	"time"
)

// Policy doubles the delay with each failure, from Min up to Max.
type Policy struct{ Min, Max time.Duration }

// Every returns the policy of a constant delay.
func Every(d time.Duration) Policy { return Policy{Min: d, Max: d} }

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

// A Rule says which errors [Retry] retries, with what delays and for how long.
// [Policy.For], [Policy.Times] and [Policy.Forever] make one that retries every error.
type Rule struct {
	delays    Policy
	limit     time.Duration
	retries   int
	retriable func(error) bool
}

// Forever retries until the context ends.
func (p Policy) Forever() Rule { return p.For(math.MaxInt64) }

// For retries until an attempt fails after limit has passed. It does not interrupt an attempt.
func (p Policy) For(limit time.Duration) Rule {
	return Rule{delays: p, limit: limit, retries: math.MaxInt}
}

// Times allows that many retries after the first attempt.
func (p Policy) Times(retries int) Rule {
	return Rule{delays: p, limit: math.MaxInt64, retries: retries}
}

// If retries only the errors for which retriable holds. It is never called with nil.
func (r Rule) If(retriable func(error) bool) Rule {
	r.retriable = retriable
	return r
}

// On retries only the errors that wrap target.
func (r Rule) On(target error) Rule {
	return r.If(func(err error) bool { return errors.Is(err, target) })
}

// Retry calls try, at least once, until it succeeds, the rule gives up or ctx ends.
// It returns try's last error even if ctx has ended, since that names the cause.
func Retry(ctx context.Context, r Rule, try func() error) error {
	began := time.Now()
	for attempt := 0; ; attempt++ {
		err := try()
		if err == nil || r.retriable != nil && !r.retriable(err) {
			return err
		}
		if attempt >= r.retries || time.Since(began) >= r.limit || !Sleep(ctx, r.delays.Delay(attempt)) {
			return err
		}
	}
}

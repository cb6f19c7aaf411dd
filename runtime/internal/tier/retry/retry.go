// Package retry is how the tier's jobs repeat what has failed, and how long they wait.
package retry

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/period"
)

const (
	// The longer a wait lasts, the less often it asks: from every PollMin to every PollMax.
	PollMin, PollMax = 30 * time.Millisecond, 2 * time.Second
	// StuckMax is how long a stopping node waits for a leader, a coordinator or a store that fails.
	StuckMax = 3 * time.Second
)

// LateWrites is how long after a failure, an election or a deletion a request may still reach the store.
var LateWrites = period.Wait(time.Minute, 15*time.Second)

// ErrPaused ends a step without a failure.
var ErrPaused = errors.New("the cluster is fenced, or being restored")

// Backoff is the wait between two attempts at a step.
var Backoff = backoff.Policy{Min: 200 * time.Millisecond, Max: 10 * time.Second}

// Step is the backoff of a step that is repeated. It is safe for concurrent use.
type Step struct {
	Work     *supervise.Work // pending while the step fails
	failures atomic.Int64
	at       atomic.Pointer[time.Time]
	last     atomic.Pointer[error]
}

// Due reports that no backoff is in progress.
func (r *Step) Due() bool {
	at := r.at.Load()
	return at == nil || time.Now().After(*at)
}

// Postpone makes the step due after d.
func (r *Step) Postpone(d time.Duration) { r.at.Store(new(time.Now().Add(d))) }

// Err is the last failure, or nil.
func (r *Step) Err() error {
	if err := r.last.Load(); err != nil {
		return *err
	}
	return nil
}

// Note records a result, and logs the first of a series of failures.
func (r *Step) Note(ctx context.Context, err error, log *slog.Logger, what string) {
	switch {
	case err == nil, errors.Is(err, ErrPaused):
		r.Reset()
	case ctx.Err() == nil:
		r.Work.Attempted(err)
		if r.last.Swap(&err) == nil {
			log.Warn("tiered storage fails; retrying", "step", what, "err", err)
		}
		r.Postpone(Backoff.Delay(int(r.failures.Add(1) - 1)))
	}
}

// Reset forgets the failures.
func (r *Step) Reset() {
	r.failures.Store(0)
	r.at.Store(nil)
	r.last.Store(nil)
	r.Work.Done()
}

// For is the rule that repeats an attempt until it has failed for so long.
func For(limit time.Duration) backoff.Rule {
	return backoff.Policy{Min: PollMin, Max: time.Second}.For(limit)
}

package tiering

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/backoff"
)

var retryBackoff = backoff.Policy{Min: 200 * time.Millisecond, Max: 10 * time.Second}

// retry is the backoff of a step that is repeated. Other goroutines may only call err.
type retry struct {
	work     *supervise.Work // pending while the step fails
	failures int
	at       time.Time
	last     atomic.Pointer[error]
}

func (r *retry) due() bool { return r.at.IsZero() || time.Now().After(r.at) }

func (r *retry) err() error {
	if err := r.last.Load(); err != nil {
		return *err
	}
	return nil
}

// note records a result, and logs the first of a series of failures.
func (r *retry) note(ctx context.Context, err error, log *slog.Logger, what string) {
	switch {
	case err == nil, errors.Is(err, errPaused):
		r.reset()
	case ctx.Err() == nil:
		r.work.Attempted(err)
		if r.last.Swap(&err) == nil {
			log.Warn("tiered storage fails; retrying", "step", what, "err", err)
		}
		r.at = time.Now().Add(retryBackoff.Delay(r.failures))
		r.failures++
	}
}

func (r *retry) reset() {
	r.failures, r.at = 0, time.Time{}
	r.last.Store(nil)
	r.work.Done()
}

// persist calls attempt until it succeeds, or has failed for so long.
func persist(ctx context.Context, limit time.Duration, attempt func() error) error {
	for n, began := 0, time.Now(); ; n++ {
		err := attempt()
		if err == nil || time.Since(began) >= limit || (backoff.Policy{Min: pollMin, Max: time.Second}).Wait(ctx, n) != nil {
			return err
		}
	}
}

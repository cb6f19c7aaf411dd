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

// retry is the backoff of a step that is repeated. It is safe for concurrent use.
type retry struct {
	work     *supervise.Work // pending while the step fails
	failures atomic.Int64
	at       atomic.Pointer[time.Time]
	last     atomic.Pointer[error]
}

func (r *retry) due() bool {
	at := r.at.Load()
	return at == nil || time.Now().After(*at)
}

func (r *retry) postpone(d time.Duration) { r.at.Store(new(time.Now().Add(d))) }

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
		r.postpone(retryBackoff.Delay(int(r.failures.Add(1) - 1)))
	}
}

func (r *retry) reset() {
	r.failures.Store(0)
	r.at.Store(nil)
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

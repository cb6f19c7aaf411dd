// Package loadgen is the load driver of sluice verify, capacity, bench and demo, and of e2e/internal/check.
// Pacer sets the rate. Writer and TxnWriter send stamped records, whose outcomes a Recorder keeps
// for package checker; Producer sends plain ones and keeps nothing, for speed. Consume reads back.
package loadgen

import (
	"context"
	"math"
	"time"

	"golang.org/x/sys/unix"
	"golang.org/x/time/rate"

	"github.com/sluicehq/sluice/internal/backoff"
)

// CatchUp is the burst of a sender that skips no record, however late it is.
const CatchUp = math.MaxInt32

// Pacer says when records are due: record i at i/rate after the start. One goroutine uses it.
type Pacer struct{ limiter *rate.Limiter }

// NewPacer returns a Pacer that lets a late sender make up for at most burst records.
func NewPacer(start time.Time, perSecond float64, burst int) Pacer {
	limiter := rate.NewLimiter(rate.Limit(perSecond), burst)
	limiter.AllowN(start, burst-1) // it starts full, but only the first record is due
	return Pacer{limiter}
}

// Take returns how many more records are due at now, up to limit.
func (p Pacer) Take(now time.Time, limit int) int {
	due := min(int(p.limiter.TokensAt(now)), limit)
	p.limiter.AllowN(now, due)
	return due
}

// Wait waits until the next record is due, and reports whether ctx is still alive.
func (p Pacer) Wait(ctx context.Context) bool {
	now := time.Now()
	delay := p.limiter.ReserveN(now, 1).DelayFrom(now)
	if delay <= 0 || delay >= 5*time.Millisecond {
		return backoff.Sleep(ctx, delay)
	}
	// Go's timers wake in steps of a millisecond, which would send records in bursts.
	timeout := unix.NsecToTimeval(int64(delay))
	_, _ = unix.Select(0, nil, nil, nil, &timeout) // an interrupt only wakes early
	return ctx.Err() == nil
}

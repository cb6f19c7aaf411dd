// Package predecessor lets a start wait for the process that is stopping and has its data directory or a port.
//
// It only decides how long to wait. The store's own lock keeps a second process out, so of
// two starts that wait, one runs and the other fails.
package predecessor

import (
	"context"
	"fmt"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/admin"
)

const (
	pollEvery   = 100 * time.Millisecond
	reportEvery = 5 * time.Second
	// signalTime is how long a running process gets to act on a signal sent just before the start.
	signalTime = time.Second
	// silenceTime is the same for one that does not answer, such as a killed one in an fsync.
	silenceTime = 3 * time.Second
	// portsTime is how long a process without a Notice may keep its ports after its store.
	portsTime = time.Second
	// overtime is how long a stop may outlast its deadline.
	overtime = 30 * time.Second
)

// Await returns nil when dir is free, or belongs to a process that is not stopping. drain is
// assumed for a stop whose deadline is unknown. report is called at intervals during the wait.
func Await(ctx context.Context, dir string, drain time.Duration, report func(pid int, left time.Duration)) error {
	client, err := admin.NewClient("unix:" + dir)
	if err != nil {
		return err
	}
	w := waiter{drain: drain, began: time.Now()}
	for {
		switch w.step(observe(ctx, dir, client), time.Now()) {
		case proceed:
			return nil
		case giveUp:
			return fmt.Errorf("%w: pid %d is still stopping after %s; end it with kill -9, which loses what its memory channels hold, and start again",
				persistence.ErrInUse, w.pid, time.Since(w.began).Round(time.Second))
		case waitAndReport:
			report(w.pid, time.Until(w.limit).Round(time.Second))
		}
		if !backoff.Sleep(ctx, pollEvery) {
			return ctx.Err()
		}
	}
}

type action int

const (
	proceed action = iota
	wait
	waitAndReport
	giveUp
)

// waiter decides from successive observations. Its limit never moves while the same process stops.
type waiter struct {
	drain time.Duration
	began time.Time

	// These are zero until a process is seen stopping.
	pid                       int
	limit, lastSeen, reported time.Time
}

func (w *waiter) step(o observation, now time.Time) action {
	known := !w.limit.IsZero() && o.pid == w.pid
	switch {
	case o.state == absent:
		return proceed
	case o.state == closed:
		return waitUntil(w.lastSeen.Add(portsTime), now)
	case o.state == running:
		return waitUntil(w.began.Add(signalTime), now)
	case o.state == silent && !known:
		return waitUntil(w.began.Add(silenceTime), now)
	}
	if !known {
		w.pid = o.pid
		w.limit = now.Add(max(w.drain, o.deadline.Sub(now)) + overtime)
	}
	w.lastSeen = now
	if !now.Before(w.limit) {
		return giveUp
	}
	if now.Sub(w.reported) < reportEvery {
		return wait
	}
	w.reported = now
	return waitAndReport
}

func waitUntil(end, now time.Time) action {
	if now.Before(end) {
		return wait
	}
	return proceed
}

package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/internal/text/terminal"
)

// slowAttempt is how long an attempt may take before the user is told of the wait.
const slowAttempt = 5 * time.Second

var waitBackoff = backoff.Policy{Min: 50 * time.Millisecond, Max: 500 * time.Millisecond}

// Wait describes how to wait for a service that is starting.
type Wait struct {
	For       string           // such as "Kafka at kafka:9092"
	Limit     time.Duration    // 0 is none
	Retriable func(error) bool // nil means every error
	Notes     io.Writer        // gets one line if there is a wait
	// FirstAttempt is how long that attempt may take even if Limit is shorter. A low limit
	// then does not fail what needs no wait.
	FirstAttempt time.Duration
}

func (w Wait) tryFirst(ctx context.Context, try func(context.Context) error) error {
	if w.Limit <= 0 {
		return try(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, max(w.Limit, w.FirstAttempt))
	defer cancel()
	return try(ctx)
}

// Until calls try until it succeeds, fails with an error that is not retriable, or the limit is
// reached. The error is that of the last attempt that the limit did not cut short, if there is one.
func (w Wait) Until(ctx context.Context, try func(context.Context) error) error {
	limited, upTo := ctx, ""
	if w.Limit > 0 {
		var cancel context.CancelFunc
		limited, cancel = context.WithTimeout(ctx, w.Limit)
		defer cancel()
		upTo = " up to " + w.Limit.String()
	}
	var noted sync.Once
	note := func(reason string) {
		noted.Do(func() {
			Say(w.Notes, "waiting%s for %s: %s", upTo, w.For, reason)
		})
	}
	defer noted.Do(func() {}) // the timer must not write after the return
	defer time.AfterFunc(slowAttempt, func() { note("no answer yet") }).Stop()

	var last error
	for attempt := 0; attempt == 0 || limited.Err() == nil; attempt++ {
		var err error
		if attempt == 0 {
			err = w.tryFirst(ctx, try)
		} else {
			err = try(limited)
		}
		if last != nil && errors.Is(err, context.DeadlineExceeded) {
			if deadline, ok := limited.Deadline(); ok && !time.Now().Before(deadline) {
				break
			}
		}
		if err == nil || w.Retriable != nil && !w.Retriable(err) {
			return err
		}
		if last = err; limited.Err() == nil {
			note(err.Error())
		}
		_ = waitBackoff.Wait(limited, attempt) // the loop checks the context
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		return ctx.Err()
	}
	return last
}

// Pace shows how much is left to do, and when it will be done: redrawn on a
// terminal, elsewhere a line each time that something is done.
type Pace struct {
	w     io.Writer
	what  string
	Unit  string // of what is left
	live  bool
	began time.Time
	first int // left at the beginning; -1: not known yet
	Left  int
	told  time.Time
	drawn bool
}

func NewPace(w io.Writer, what string) *Pace {
	return &Pace{w: w, what: what, Unit: "partition", live: terminal.IsTerminal(w), began: time.Now(), first: -1}
}

// toldEvery is how often a line is written at most where it stays.
const toldEvery = 2 * time.Second

func (p *Pace) Is(left int) {
	now := time.Now()
	if p.first < 0 {
		p.first, p.Left = left, left+1
	}
	p.first = max(p.first, left)
	if left == 0 || !p.live && (left == p.Left || now.Sub(p.told) < toldEvery) {
		p.Left = left
		return
	}
	p.Left, p.told = left, now
	text := fmt.Sprintf("%s: %d of %s left%s", p.what, left, plural.Count(p.first, p.Unit), p.eta(now))
	if p.live {
		_, _ = fmt.Fprintf(p.w, "\r\x1b[K%s", text)
		p.drawn = true
	} else {
		_, _ = fmt.Fprintln(p.w, text)
	}
}

// eta is when it will be done at the pace so far: ", 40s to go".
func (p *Pace) eta(now time.Time) string {
	done := p.first - p.Left
	if done == 0 {
		return ""
	}
	each := now.Sub(p.began) / time.Duration(done)
	return fmt.Sprintf(", %s to go", (each * time.Duration(p.Left)).Round(time.Second))
}

func (p *Pace) End() {
	if p.drawn {
		_, _ = fmt.Fprint(p.w, "\r\x1b[K")
	}
}

package site

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
)

// patience bounds every wait for which no promise names a time.
const patience = 90 * time.Second

// loops are goroutines that end together.
type loops struct {
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
	held    context.Context // nil, or done once new loops may begin
}

func newLoops(ctx context.Context) *loops {
	l := &loops{}
	l.ctx, l.cancel = context.WithCancel(ctx)
	return l
}

// every calls step with 0, 1, 2 and so on, and pauses between the calls.
func (l *loops) every(pause time.Duration, step func(round int)) {
	held := l.held
	l.running.Go(func() {
		if held != nil {
			<-held.Done()
		}
		for round := 0; l.ctx.Err() == nil; round++ {
			step(round)
			backoff.Sleep(l.ctx, pause)
		}
	})
}

// hold keeps new loops from beginning until release is called.
func (l *loops) hold() (release func()) {
	l.held, release = context.WithCancel(l.ctx)
	return release
}

// stop waits for the steps that are under way.
func (l *loops) stop() {
	l.cancel()
	l.running.Wait()
}

// eventually repeats try until it succeeds. When ctx ends or patience runs out, it returns the
// last error that the deadline has not caused.
func eventually(ctx context.Context, try func(context.Context) error) error {
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var last error
	for {
		err := try(ctx)
		if err == nil {
			return nil
		}
		if last == nil || ctx.Err() == nil {
			last = err
		}
		backoff.Sleep(ctx, 200*time.Millisecond+time.Since(began)/20)
		if ctx.Err() != nil {
			return fmt.Errorf("after %v: %w", time.Since(began).Round(time.Second), last)
		}
	}
}

// reaches waits until count returns at least want.
func reaches(ctx context.Context, what string, want int64, count func() int64) error {
	return eventually(ctx, func(context.Context) error {
		if got := count(); got < want {
			return fmt.Errorf("%s: %d of %d", what, got, want)
		}
		return nil
	})
}

package backoff_test

import (
	"context"
	"errors"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
)

func TestDelayDoublesUpToMaxWithoutOverflow(t *testing.T) {
	p := backoff.Policy{Min: 250 * time.Millisecond, Max: 30 * time.Second}
	for attempt, want := range map[int]time.Duration{
		-1: p.Min, 0: p.Min, 1: 500 * time.Millisecond, 6: 16 * time.Second,
		7: p.Max, 40: p.Max, 64: p.Max, math.MaxInt: p.Max,
	} {
		if got := p.Delay(attempt); got != want {
			t.Errorf("Delay(%d) = %v, want %v", attempt, got, want)
		}
	}
}

func TestWaitEndsAfterTheDelayOrWithTheContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := backoff.Policy{Min: time.Second, Max: time.Minute}
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		start := time.Now()
		if err := p.Wait(ctx, 2); err != nil || time.Since(start) != 4*time.Second {
			t.Fatalf("Wait(2) = %v after %v, want nil after 4s", err, time.Since(start))
		}
		if err := p.Wait(ctx, 2); !errors.Is(err, context.DeadlineExceeded) || time.Since(start) != 5*time.Second {
			t.Fatalf("Wait(2) = %v after %v, want the context's error after 5s", err, time.Since(start))
		}
	})
}

func TestSleepReportsAnEndedContextEvenWithoutADelay(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	if !backoff.Sleep(ctx, 0) {
		t.Error("Sleep(0) = false with a live context")
	}
	cancel()
	if backoff.Sleep(ctx, 0) {
		t.Error("Sleep(0) = true with an ended context")
	}
}

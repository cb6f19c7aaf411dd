package internal_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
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

func TestRetryEndsAsItsRuleSaysWithTheLastError(t *testing.T) {
	const s = time.Second
	busy, refused := errors.New("busy"), errors.New("refused")
	doubling := backoff.Policy{Min: s, Max: 4 * s}
	for name, c := range map[string]struct {
		rule    backoff.Rule
		timeout time.Duration
		results []error // the last one repeats
		at      []time.Duration
		ends    time.Duration
		want    error
	}{
		"success":              {doubling.Forever(), time.Hour, []error{busy, refused, nil}, []time.Duration{0, s, 3 * s}, 3 * s, nil},
		"time limit":           {doubling.For(8 * s), time.Hour, []error{busy}, []time.Duration{0, s, 3 * s, 7 * s, 11 * s}, 11 * s, busy},
		"no time":              {doubling.For(0), time.Hour, []error{busy}, []time.Duration{0}, 0, busy},
		"count":                {backoff.Every(s).Times(2), time.Hour, []error{busy}, []time.Duration{0, s, 2 * s}, 2 * s, busy},
		"final error":          {doubling.Forever().On(busy), time.Hour, []error{fmt.Errorf("put: %w", busy), refused}, []time.Duration{0, s}, s, refused},
		"context ends":         {doubling.Forever(), 2 * s, []error{refused, busy}, []time.Duration{0, s}, 2 * s, busy},
		"context ended before": {doubling.Forever(), 0, []error{busy}, []time.Duration{0}, 0, busy},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
				defer cancel()
				began := time.Now()
				var at []time.Duration
				err := backoff.Retry(ctx, c.rule, func() error {
					at = append(at, time.Since(began))
					return c.results[min(len(at), len(c.results))-1]
				})
				if !errors.Is(err, c.want) || !slices.Equal(at, c.at) || time.Since(began) != c.ends {
					t.Errorf("Retry = %v after %v with attempts at %v, want %v after %v with %v", err, time.Since(began), at, c.want, c.ends, c.at)
				}
			})
		})
	}
}

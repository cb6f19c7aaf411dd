package task

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestTicksKeepTheirPeriodUntilDone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for atOnce, want := range map[bool][]float64{false: {2, 4, 6}, true: {0, 2, 4, 6}} {
			ctx, cancel := context.WithTimeout(t.Context(), 7*time.Second)
			loop := Ticks
			if atOnce {
				loop = NowAndTicks
			}
			var got []float64
			began := time.Now()
			for range loop(ctx.Done(), 2*time.Second) {
				got = append(got, time.Since(began).Seconds())
				time.Sleep(time.Second / 2)
			}
			cancel()
			if !slices.Equal(got, want) {
				t.Errorf("ticks came after %v seconds, want %v", got, want)
			}
			for range loop(nil, time.Second) {
				break // the runtime panics if it yields again
			}
		}
	})
}

func TestAWaitEndsWithTheErrorOfItsContextAndNotTheCause(t *testing.T) {
	full := make(Semaphore, 1)
	if err := full.Acquire(t.Context()); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(errors.New("the cause"))
	var answerLate func(int)
	_, unanswered := Reply(ctx, func(done func(int)) { answerLate = done })
	answerLate(1) // must not block
	for name, err := range map[string]error{"Reply": unanswered, "Wait": Wait(ctx, nil), "Acquire": full.Acquire(ctx)} {
		if !errors.Is(err, context.Canceled) {
			t.Errorf("%s returned %v, want %v", name, err, context.Canceled)
		}
	}
}

func TestMapRunsAllAtOnceAndKeepsTheOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, waits := time.Now(), []time.Duration{3, 1, 2}
		got := Map(waits, func(wait time.Duration) time.Duration {
			WaitAtMost(nil, wait)
			return time.Since(began)
		})
		if !slices.Equal(got, waits) {
			t.Errorf("the calls ended after %v, want %v", got, waits)
		}
	})
}

func TestStopWaitsForTheBackgroundAndRaisesItsPanic(t *testing.T) {
	stop := Background(t.Context(), func(ctx context.Context) {
		<-ctx.Done()
		planted()
	})
	expectPlanted(t, Try(func() error { stop(); return nil }))
}

package source_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
)

func TestWaitReadyReturnsOnceReadyOrWhenItsContextEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r api.Readiness
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		if err := r.WaitReady(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("before SetReady: got %v, want a timeout", err)
		}
		time.AfterFunc(time.Second, func() { r.SetReady(); r.SetReady() })
		if err := r.WaitReady(t.Context()); err != nil {
			t.Fatalf("after SetReady: %v", err)
		}
	})
}

func TestProblemsShowTheOldestUntilItIsCleared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p api.Problems
		start := time.Now()
		p.Report("a", errors.New("first"))
		time.Sleep(time.Minute)
		p.Report("b", errors.New("second"))
		p.Report("a", errors.New("first again"))
		if got := p.Problem(); got.Reason != "first again (and 1 more)" || !got.Since.Equal(start) {
			t.Errorf("two problems: got %+v", got)
		}
		p.Report("a", nil)
		if got := p.Problem(); got.Reason != "second" {
			t.Errorf("oldest cleared: got %+v", got)
		}
		p.Report("b", nil)
		if got := p.Problem(); got != nil {
			t.Errorf("all cleared: got %+v", got)
		}
	})
}

func panicUnder(ctx context.Context) {
	defer api.Recover(ctx)
	panic("boom")
}

func TestRecoverHandsAPanicAndItsStackToTheHandler(t *testing.T) {
	var value any
	var stack string
	panicUnder(api.WithPanicHandler(t.Context(), func(v any, s []byte) { value, stack = v, string(s) }))
	if value != "boom" || !strings.Contains(stack, "panicUnder") {
		t.Errorf("got %v at\n%s", value, stack)
	}
}

func TestRecoverWithoutAHandlerPanicsAgain(t *testing.T) {
	defer func() {
		if value := recover(); value != "boom" {
			t.Errorf("got %v, want the panic", value)
		}
	}()
	panicUnder(t.Context())
}

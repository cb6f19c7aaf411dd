package task

import (
	"bytes"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func planted() { panic("planted") }

func expectPlanted(t *testing.T, err error) {
	t.Helper()
	if f, ok := errors.AsType[*Failure](err); !ok || f.Reason != "planted" || !bytes.Contains(f.Stack, []byte("task.planted")) {
		t.Errorf("got %v, want the planted panic with its stack", err)
	}
}

func TestAPanicIsLoggedAndFailsWhatWasServed(t *testing.T) {
	var log bytes.Buffer
	failed, before := make(chan error), LoggedPanics()
	Go(Logged(slog.New(slog.NewTextHandler(&log, nil)), "upload", func(err error) { failed <- err }), planted)
	expectPlanted(t, <-failed)
	if n := LoggedPanics() - before; n != 1 {
		t.Errorf("%d panics are counted, want 1", n)
	}
	if !strings.Contains(log.String(), "task=upload") || !strings.Contains(log.String(), "task.planted") {
		t.Errorf("got the log %q, want the task and the stack", &log)
	}
}

func TestAGroupRaisesAPanicInItsWaiterWhenAllHaveEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g Group
		ended := false
		g.Start(planted)
		g.Start(func() { time.Sleep(time.Second); ended = true })
		expectPlanted(t, Try(func() error { g.Wait(); return nil }))
		if !ended {
			t.Error("Wait did not wait for the other goroutine")
		}
	})
}

func TestRetryBacksOffUntilTheLoopReturnsOrIsDone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var starts []time.Duration
		began := time.Now()
		Retry(nil, func(err error) { expectPlanted(t, err) }, func() {
			if starts = append(starts, time.Since(began)); len(starts) < 3 {
				planted()
			}
		})
		if want := []time.Duration{0, retryMin, 3 * retryMin}; !slices.Equal(starts, want) {
			t.Errorf("started after %v, want %v", starts, want)
		}
		done := make(chan struct{})
		Retry(done, func(error) { close(done) }, planted) // a second start would close it twice
	})
}

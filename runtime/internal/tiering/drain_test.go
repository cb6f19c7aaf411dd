package tiering

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestASilentStoreIsGivenUpAndASlowOneIsNot(t *testing.T) {
	const timeout, deadline = 3 * time.Second, time.Minute
	request := func(s *silence, sending, takes time.Duration) {
		defer s.begin(sending)(nil)
		time.Sleep(takes)
	}
	tenSlow := func(s *silence) {
		for range 10 {
			request(s, 0, 2*time.Second)
		}
	}
	for name, c := range map[string]struct {
		work func(*silence)
		took time.Duration
		err  error
	}{
		"hung":           {func(s *silence) { request(s, 0, time.Hour) }, timeout, silentError(timeout)},
		"slow":           {tenSlow, 20 * time.Second, nil},
		"hung later":     {func(s *silence) { tenSlow(s); request(s, 0, time.Hour) }, 20*time.Second + timeout, silentError(timeout)},
		"one lost":       {func(s *silence) { s.begin(0); tenSlow(s) }, 20 * time.Second, nil},
		"a large object": {func(s *silence) { request(s, 10*time.Second, 12*time.Second) }, 12 * time.Second, nil},
		"no request":     {func(*silence) { time.Sleep(time.Hour) }, deadline, context.DeadlineExceeded},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), deadline)
			defer cancel()
			s, began := new(silence), time.Now()
			err := s.await(ctx, timeout, func(context.Context) error { c.work(s); return nil })
			if took := time.Since(began); took != c.took || err != c.err {
				t.Errorf("%s: got %v after %s, want %v after %s", name, err, took, c.err, c.took)
			}
			time.Sleep(2 * time.Hour) // until the work has ended
		})
	}
}

func TestAStopServesWhileItsBacklogIsWorthWaitingFor(t *testing.T) {
	for name, c := range map[string]struct {
		then  leaderReport
		waits bool
	}{
		"shrinks":         {leaderReport{Stored: 50, End: 110}, true},
		"no upload ended": {leaderReport{End: 500}, true},
		"uploaded":        {leaderReport{Stored: 100, End: 110}, false},
		"grows":           {leaderReport{Stored: 50, End: 500}, false},
		"fails":           {leaderReport{End: 100, Failure: "denied"}, false},
		"exempt":          {leaderReport{End: 100, Exempt: true}, false},
	} {
		var b stopBacklog
		if got := b.step(map[place]leaderReport{{}: {End: 100}}); len(got) != 1 || got[0] != (demand{To: 100, Final: true}) {
			t.Fatalf("the first step demands %v, want all 100 records", got)
		}
		if got := b.step(map[place]leaderReport{{}: c.then}); len(got) > 0 != c.waits {
			t.Errorf("%s: demands %v, want any: %v", name, got, c.waits)
		}
		if got := b.step(nil); got != nil {
			t.Errorf("%s: demands %v of a partition without a leader", name, got)
		}
	}
}

package audit

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestFailedChangesAreLimitedLikeDenials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d, log disk
		l := open(t, Options{Stream: &d, Log: slog.New(slog.NewTextHandler(&log, nil))})
		for range 100 {
			l.Record(Event{Type: Change, Resource: strings.Repeat("g", changeFieldMax)})
		}
		time.Sleep(summaryWindow + time.Second)
		got := entries(t, d.String())
		if len(got) != 2 || got[1].Count != 99 || len(got[0].Resource) > 2*fieldMax || log.String() != "" {
			t.Errorf("got %d lines of %d bytes and the log %q; want a short line and one that counts 99", len(got), len(d.String()), &log)
		}
	})
}

func TestTheChangesOfARequestShareOneWaitAndAllFitTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		changes := make([]Event, 2*queueMax+1)
		for i := range changes {
			changes[i] = Event{Type: Change, OK: true}
		}
		l := open(t, Options{Stream: &disk{}})
		if l.Record(changes...); l.Stats().Written != uint64(len(changes)) {
			t.Errorf("got %+v, want %d lines", l.Stats(), len(changes))
		}

		stalled := disk{stalled: make(chan struct{})}
		defer close(stalled.stalled)
		start := time.Now()
		if open(t, Options{Stream: &stalled}).Record(changes[:3*batchMax]...); time.Since(start) != changeWait {
			t.Errorf("a stalled disk held the request for %s, want %s", time.Since(start), changeWait)
		}
	})
}

package audit

import (
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/internal/servicetest"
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
	tier.Medium(t)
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

// panicsOnce is a disk whose first write panics.
type panicsOnce struct {
	disk
	once sync.Once
}

func (d *panicsOnce) Write(b []byte) (int, error) {
	d.once.Do(func() { panic("planted") })
	return d.disk.Write(b)
}

func TestAWriterThatPanicsIsRestartedAndReportsTheGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d panicsOnce
		var log disk
		tree := servicetest.Tree()
		l := open(t, Options{Stream: &d, Tree: tree, Log: slog.New(slog.NewTextHandler(&log, nil))})
		l.Record(change(1))
		l.Record(change(2))
		got := entries(t, d.String())
		if len(got) != 2 || got[0].Type != Gap || got[1].Resource != "Topic:t2" || !strings.Contains(log.String(), "Topic:t1") {
			t.Errorf("got %+v and the log %q; want a gap, the second change, and the first in the log", got, &log)
		}
		if actor, err := tree.Get("audit-writer"); err != nil || actor.Restarts != 1 || actor.Reason != "planted" {
			t.Errorf("got %+v, %v; want one restart", actor, err)
		}
	})
}

func TestCloseWritesWhatIsQueuedWhileTheWriterIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d disk
		tree := servicetest.Tree()
		l := open(t, Options{Stream: &d, Tree: tree})
		synctest.Wait()
		must(t, tree.Kill("audit-writer", "on purpose"))
		synctest.Wait()
		l.Record(Event{Type: Login})
		if synctest.Wait(); d.String() != "" {
			t.Fatalf("a killed writer wrote %q", &d)
		}
		must(t, l.Close())
		if got := entries(t, d.String()); len(got) != 1 {
			t.Errorf("got %+v, want the login", got)
		}
	})
}

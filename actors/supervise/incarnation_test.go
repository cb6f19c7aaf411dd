package supervise_test

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/health"
)

var slowRestarts = supervise.Policy{Min: 5 * time.Second, Max: 5 * time.Second, GiveUp: 3, Calm: time.Hour}

func (h *house) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
	pass(0)
}

// hiresIdle spawns the child p/c, and returns its first incarnation.
func (h *house) hiresIdle() *supervise.Incarnation {
	var first atomic.Pointer[supervise.Incarnation]
	h.hires("c", func(ctx actor.Context) { first.CompareAndSwap(nil, supervise.IncarnationOf(ctx)) })
	return first.Load()
}

// checks does n checks, and compares the problems of the last with want.
func (h *house) checks(n int, want string) {
	h.t.Helper()
	for range n {
		h.tree.Check()
	}
	var got string
	for _, p := range h.tree.Problems() {
		got += strings.TrimPrefix(p.Reason, p.Actor+" ")
	}
	if !strings.HasPrefix(got, want) || want == "" && got != "" {
		h.t.Errorf("after %d checks: %q, want %q", n, got, want)
	}
}

func TestARestartedActorDoesNotGetTheTicksOfItsPredecessor(t *testing.T) {
	inHouse(t, slowRestarts, func(t *testing.T, h *house) {
		type tick struct{}
		var ticks atomic.Int64
		path := h.hires("c", func(ctx actor.Context) {
			switch m := ctx.Message().(type) {
			case *actor.Started, tick:
				ticks.Add(1)
				supervise.IncarnationOf(ctx).After(time.Second, tick{})
			case time.Duration:
				<-time.After(m) // a tick gets into the mailbox
				panic("bug")
			}
		})
		h.system.Root.Send(h.system.NewLocalPID(path), 2*time.Second)
		pass(time.Minute)
		h.must(h.tree.Kill(path, "bug"))
		pass(time.Minute)
		ticks.Store(0)
		if pass(10 * time.Second); ticks.Load() != 10 {
			t.Errorf("%d ticks in 10 s after two restarts, want 10", ticks.Load())
		}
	})
}

func TestTimersAndWorkEndWithTheirIncarnation(t *testing.T) {
	for how, end := range map[string]func(*house){
		"failed":    func(h *house) { h.must(h.tree.Kill("p/c", "bug")) },
		"restarted": func(h *house) { h.must(h.tree.Restart("p/c")) },
		"stopped":   func(h *house) { h.system.Root.Stop(h.system.NewLocalPID("p/c")) },
	} {
		inHouse(t, slowRestarts, func(t *testing.T, h *house) {
			in := h.hiresIdle()
			fired := func() { t.Errorf("a timer of a %s actor has fired", how) }
			timer, work := in.AfterFunc(time.Second, fired), in.Work("loading")
			work.Begin()
			h.checks(10, "is stalled")
			end(h)
			if pass(2 * time.Second); in.Context().Err() == nil {
				t.Errorf("the context of a %s actor goes on", how)
			}
			timer.Reset(time.Second)
			work.Attempted(errors.New("late"))
			h.checks(0, "")
			pass(time.Minute)
			h.checks(10, "")
		})
	}
}

func TestTheBackoffOfAStoppedActorDoesNotRestartItsSuccessor(t *testing.T) {
	inHouse(t, slowRestarts, func(t *testing.T, h *house) {
		h.hiresIdle()
		h.must(h.tree.Kill("p/c", "bug"))
		h.system.Root.Stop(h.system.NewLocalPID("p/c"))
		pass(time.Second)
		h.hiresIdle()
		if pass(time.Minute); h.part("p/c").Restarts != 0 {
			t.Error("the new actor was restarted")
		}
	})
}

func TestWorkIsStalledWhileItFailsOrMakesNoProgress(t *testing.T) {
	inHouse(t, slowRestarts, func(_ *testing.T, h *house) {
		in := h.hiresIdle()
		w := in.Work("loading")
		h.checks(100, "")
		w.Begin()
		pass(time.Hour) // a process without CPU does no checks either
		h.checks(9, "")
		w.Progress()
		h.checks(9, "")
		w.Begin()
		h.checks(1, "is stalled loading: waiting for 10 s")
		w.Done()
		h.checks(0, "")

		w.Attempted(errors.New("bad batch"))
		h.checks(4, "")
		w.Begin()
		w.Progress()
		h.checks(1, "is stalled loading: bad batch")
		w.Done()

		long := in.Work("uploading")
		long.Limit = time.Minute
		long.Begin()
		h.checks(59, "")
		h.checks(1, "is stalled uploading")
	})
}

func TestAFailedActorIsAProblemWhateverItsGoroutinesNote(t *testing.T) {
	inHouse(t, slowRestarts, func(_ *testing.T, h *house) {
		h.hiresIdle()
		for range slowRestarts.GiveUp {
			h.must(h.tree.Kill("p/c", "bug"))
		}
		h.tree.Note(h.system.NewLocalPID("p/c"), supervise.Running, "", 0)
		h.checks(0, "is FAILED (bug)")
	})
}

func TestTheMonitorChecksOnlyWhileNobodyElseDoes(t *testing.T) {
	inHouse(t, slowRestarts, func(t *testing.T, h *house) {
		h.hiresIdle().Work("loading").Begin()
		var reports, problems atomic.Int64
		go h.tree.Monitor(t.Context().Done(), func(found []health.Problem) {
			reports.Add(1)
			problems.Store(int64(len(found)))
		})
		for range 5 {
			h.tree.Check()
			pass(1100 * time.Millisecond)
		}
		if reports.Load() != 0 {
			t.Errorf("%d reports beside a watchdog, want none", reports.Load())
		}
		if pass(10 * time.Second); problems.Load() != 1 {
			t.Errorf("%d problems without a watchdog, want the stalled work", problems.Load())
		}
	})
}

func TestBlockedWorkIsStalledAtOnce(t *testing.T) {
	inHouse(t, slowRestarts, func(t *testing.T, h *house) {
		work := h.hiresIdle().Work("copying")
		work.Blocked(errors.New("paused"))
		h.checks(0, "is stalled copying: paused")
		work.Blocked(nil)
		h.checks(0, "")
		work.Attempted(errors.New("no leader"))
		h.checks(1, "")
	})
}

func TestWorkThatEndsHidesNoOtherWork(t *testing.T) {
	inHouse(t, slowRestarts, func(_ *testing.T, h *house) {
		var latest atomic.Pointer[supervise.Incarnation]
		path := h.hires("c", func(ctx actor.Context) { latest.Store(supervise.IncarnationOf(ctx)) })
		old := latest.Load().Work("copying")
		old.Begin()
		h.must(h.tree.Restart(path))
		latest.Load().Work("loading").Begin()
		other := latest.Load().Work("uploading")
		other.Begin()
		for _, w := range []*supervise.Work{old, other, other} {
			w.Done()
			h.checks(10, "is stalled loading")
		}
	})
}

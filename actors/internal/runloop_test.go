package internal_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/internal/runloop"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/ask"
	"github.com/sluicehq/sluice/internal/backoff"
)

type (
	halt   struct{}
	halted struct{}
)

// harness is a supervised actor around a Loop. It records when each run began.
type harness struct {
	tree *supervise.Tree
	pid  *actor.PID

	mu     sync.Mutex
	starts []time.Duration
}

func (h *harness) began() []time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.starts)
}

func withLoop(t *testing.T, run func(ctx context.Context, nth int) error, check func(*testing.T, *harness)) {
	synctest.Test(t, func(t *testing.T) {
		log := slog.New(slog.DiscardHandler)
		system := actor.NewActorSystem(
			actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return log }),
			actor.WithDeadLetterRequestLogging(false))
		h, epoch := &harness{tree: supervise.NewTree(system, log)}, time.Now()
		var history runloop.History
		props := h.tree.Props("loop", supervise.Default, func() actor.Actor {
			loop := runloop.Loop{
				History: &history, Tree: h.tree, Backoff: backoff.Policy{Min: time.Second, Max: 4 * time.Second},
				Run: func(ctx context.Context, _ context.CancelCauseFunc, _ *actor.PID) error {
					h.mu.Lock()
					h.starts = append(h.starts, time.Since(epoch).Truncate(time.Second)/time.Second)
					nth := len(h.starts)
					h.mu.Unlock()
					return run(ctx, nth)
				},
			}
			return actor.ReceiveFunc(func(ctx actor.Context) {
				switch m := ctx.Message().(type) {
				case *actor.Started, runloop.Due:
					loop.Start(ctx)
				case runloop.Ended:
					if loop.Current(m) && !loop.Finish(ctx, m) {
						loop.Retry(ctx, m, log, "failed")
					}
				case halt:
					loop.Halt(ctx, halted{})
				case *actor.Stopping, *actor.Restarting:
					loop.Stop()
				}
			})
		})
		var err error
		if h.pid, err = system.Root.WithGuardian(h.tree.Guardian()).SpawnNamed(props, "loop"); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		check(t, h)
		system.Root.Stop(h.pid)
		time.Sleep(time.Hour)
	})
}

// slowToEnd runs until it is cancelled, and then needs ten seconds.
func slowToEnd(ctx context.Context, _ int) error {
	<-ctx.Done()
	time.Sleep(10 * time.Second)
	return context.Cause(ctx)
}

func TestFailedRunsBackOffAndALongRunResetsTheBackoff(t *testing.T) {
	withLoop(t, func(_ context.Context, nth int) error {
		if nth == 5 {
			time.Sleep(5 * time.Second)
		}
		return errors.New("port in use")
	}, func(t *testing.T, h *harness) {
		time.Sleep(20 * time.Second)
		if got, want := h.began(), []time.Duration{0, 1, 3, 7, 11, 17, 19}; !slices.Equal(got, want) {
			t.Errorf("runs began at seconds %d, want %d", got, want)
		}
		if p, _ := h.tree.Get("loop"); p.State != supervise.Backoff || p.Reason != "port in use" || p.Restarts != 0 {
			t.Errorf("the tree shows %+v, want BACKOFF with the reason and no restart", p)
		}
	})
}

func TestARestartedActorWaitsForTheRunOfItsPredecessor(t *testing.T) {
	withLoop(t, slowToEnd, func(t *testing.T, h *harness) {
		if err := h.tree.Kill("loop", "killed"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if got, want := h.began(), []time.Duration{0, 10}; !slices.Equal(got, want) {
			t.Errorf("runs began at seconds %d, want %d", got, want)
		}
		if p, _ := h.tree.Get("loop"); p.State != supervise.Running {
			t.Errorf("the old run's end changed the new actor's state: %+v", p)
		}
	})
}

func TestTheTreeAwaitsARunThatOutlivesItsActor(t *testing.T) {
	withLoop(t, slowToEnd, func(t *testing.T, h *harness) {
		start := time.Now()
		h.tree.System().Root.Stop(h.pid)
		soon, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := h.tree.AwaitRuns(soon); !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "loop") {
			t.Errorf("after a second: got %v, want an error that names the actor", err)
		}
		if err := h.tree.AwaitRuns(t.Context()); err != nil || time.Since(start) != 10*time.Second {
			t.Errorf("AwaitRuns returned %v after %v, want nil after 10s", err, time.Since(start))
		}
	})
}

func TestHaltRepliesAfterTheRunAndSurvivesARestart(t *testing.T) {
	withLoop(t, slowToEnd, func(t *testing.T, h *harness) {
		start := time.Now()
		if _, err := ask.For[halted](t.Context(), h.tree.System(), h.pid, halt{}); err != nil || time.Since(start) != 10*time.Second {
			t.Errorf("Halt returned %v after %v, want nil after 10s", err, time.Since(start))
		}
		if err := h.tree.Restart("loop"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if got := h.began(); len(got) != 1 {
			t.Errorf("%d runs, want none after the halt", len(got))
		}
	})
}

func TestAPanicInARunReachesTheSupervisorWithItsStack(t *testing.T) {
	withLoop(t, func(ctx context.Context, nth int) error {
		if nth == 1 {
			panic("index out of range")
		}
		return slowToEnd(ctx, nth)
	}, func(t *testing.T, h *harness) {
		time.Sleep(time.Second)
		p, _ := h.tree.Get("loop")
		if p.Restarts != 1 || p.Reason != "index out of range" || !strings.Contains(p.Stack, "runloop_test.go") {
			t.Errorf("the tree shows %+v, want one restart with the panic's reason and stack", p)
		}
	})
}

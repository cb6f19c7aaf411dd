package shutdown

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
)

// fake is a node and its tier. Each step takes a millisecond, unless it is slow or hung.
type fake struct {
	// slow steps last as long as their context, and hung ones as long as the test.
	slow, hung []string
	panics     string
	// stays is true of a process that does not exit after the stop.
	stays bool

	test  context.Context
	start time.Time
	mu    sync.Mutex
	order []string
	began map[string]time.Duration
	// expired are the steps that had no time at all.
	expired []string
}

func (f *fake) do(ctx context.Context, step string) {
	f.mu.Lock()
	f.order, f.began[step] = append(f.order, step), time.Since(f.start)
	if ctx.Err() != nil {
		f.expired = append(f.expired, step)
	}
	f.mu.Unlock()
	switch {
	case step == f.panics:
		panic(step)
	case slices.Contains(f.hung, step):
		<-f.test.Done()
	case slices.Contains(f.slow, step):
		<-ctx.Done()
	default:
		backoff.Sleep(ctx, time.Millisecond)
	}
}

func (f *fake) RefuseChanges(ctx context.Context)      { f.do(ctx, "deployment") }
func (f *fake) TransferLeadership(ctx context.Context) { f.do(ctx, "leadership") }
func (f *fake) StopBackground()                        { f.do(f.test, "background") }
func (f *fake) DrainAgents(ctx, _ context.Context)     { f.do(ctx, "sinks") }
func (f *fake) StopAgents(ctx context.Context)         { f.do(ctx, "sources") }
func (f *fake) CloseClients(ctx context.Context)       { f.do(ctx, "clients") }
func (f *fake) CloseServices(ctx context.Context)      { f.do(ctx, "services") }
func (f *fake) AwaitRuns(ctx context.Context)          { f.do(ctx, "runs") }
func (f *fake) BeginDrain(time.Duration)               {}
func (f *fake) UploadBacklog(ctx context.Context)      { f.do(ctx, "backlog") }
func (f *fake) AwaitPeers(ctx context.Context)         { f.do(ctx, "peers") }
func (f *fake) Drain(ctx context.Context)              { f.do(ctx, "rest") }
func (f *fake) Stop(ctx context.Context)               { f.do(ctx, "record") }

// run returns how long the stop takes on a fake clock.
func (f *fake) run(t *testing.T, tier Tier, limit func() (context.Context, context.CancelFunc)) (took time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		f.test, f.start, f.began = t.Context(), time.Now(), map[string]time.Duration{}
		ctx, cancel := limit()
		defer cancel()
		if !f.stays {
			ctx = BeforeExit(ctx)
		}
		Run(ctx, slog.New(slog.DiscardHandler), f, tier)
		took = time.Since(f.start)
	})
	return took
}

func within(drain time.Duration) func() (context.Context, context.CancelFunc) {
	return func() (context.Context, context.CancelFunc) { return context.WithTimeout(context.Background(), drain) }
}

var (
	nodeSteps = []string{"deployment", "leadership", "background", "sinks", "sources", "clients", "services"}
	tierSteps = []string{"backlog", "peers", "rest", "record"}
	drains    = []time.Duration{0, 100 * time.Millisecond, 2 * time.Second, 5 * time.Second, 30 * time.Second, time.Hour}
)

func TestStepsRunInOrderAlsoAfterAPanic(t *testing.T) {
	f := &fake{panics: "sinks"}
	f.run(t, f, within(time.Minute))
	slices.Sort(f.order[1:5]) // these run side by side
	want := []string{"deployment", "background", "backlog", "leadership", "sinks", "peers", "backlog", "sources", "clients", "rest", "services", "record"}
	if !slices.Equal(f.order, want) {
		t.Errorf("got %v, want %v", f.order, want)
	}
}

func TestAllStepsShareOneDeadline(t *testing.T) {
	for _, drain := range drains {
		f := &fake{hung: nodeSteps, slow: tierSteps}
		for _, tier := range []Tier{f, nil} {
			if took := f.run(t, tier, within(drain)); took >= max(drain, MinBudget) {
				t.Errorf("with a drain of %s the steps took %s, which leaves no time to close the store", drain, took)
			}
		}
	}
}

func TestClientsAreServedWhileAStepWaits(t *testing.T) {
	for _, step := range []string{"deployment", "leadership", "background", "sinks", "backlog", "peers"} {
		for _, drain := range drains {
			f := &fake{slow: []string{step}}
			if outage := f.run(t, f, within(drain)) - f.began["sources"]; outage != 5*time.Millisecond {
				t.Errorf("slow %s, drain %s: clients were out for %s, want only the last five steps", step, drain, outage)
			}
			if drain > 0 && slices.Contains(f.expired, "sinks") {
				t.Errorf("slow %s, drain %s: the sinks had no time", step, drain)
			}
		}
	}
}

func TestARequestThatHangsDoesNotKeepTheOtherClientsOut(t *testing.T) {
	f := &fake{hung: []string{"clients"}}
	if f.run(t, f, within(time.Minute)); f.began["rest"]-f.began["clients"] != closeTimeout {
		t.Errorf("the steps began at %v, want %s for the clients", f.began, closeTimeout)
	}
}

func TestUploadsThatAreNotDoneLeaveTimeToRecordThat(t *testing.T) {
	f := &fake{slow: []string{"sinks", "rest"}}
	if f.run(t, f, within(30*time.Second)); len(f.expired) > 0 {
		t.Errorf("%v had no time", f.expired)
	}
}

func TestSinksGetMostOfTheDrain(t *testing.T) {
	for drain, want := range map[time.Duration]time.Duration{0: 0, time.Second: time.Second, 30 * time.Second: 26625 * time.Millisecond} {
		f := &fake{slow: []string{"sinks"}}
		if f.run(t, nil, within(drain)); (f.began["sources"] - want).Abs() > time.Millisecond {
			t.Errorf("of %s the sinks got %s, want %s", drain, f.began["sources"], want)
		}
	}
}

func TestSinksDoNotWaitForTheTier(t *testing.T) {
	f := &fake{slow: []string{"backlog"}}
	if f.run(t, f, within(30*time.Second)); f.began["sinks"] != time.Millisecond {
		t.Errorf("the sinks began after %s, want right after the deployment", f.began["sinks"])
	}
}

func TestASlowSourceLeavesTimeForTheClientsAnswers(t *testing.T) {
	f := &fake{slow: []string{"sources"}}
	if f.run(t, f, within(30*time.Second)); f.began["clients"]-f.began["sources"] != AnswerTimeout {
		t.Errorf("the steps began at %v, want %s for the sources", f.began, AnswerTimeout)
	}
}

func TestCancelingEndsTheWaitsButNotTheClosing(t *testing.T) {
	f := &fake{slow: []string{"leadership", "sinks", "peers", "rest"}}
	took := f.run(t, f, func() (context.Context, context.CancelFunc) {
		ctx, cancel := context.WithCancel(context.Background())
		time.AfterFunc(time.Hour, cancel)
		return ctx, cancel
	})
	if want := time.Hour + 4*time.Millisecond; took != want {
		t.Errorf("the stop took %s, want %s; %v had no time", took, want, f.expired)
	}
}

func TestAProcessThatStaysWaitsForItsRunsWithinTheDeadline(t *testing.T) {
	for _, drain := range drains {
		f := &fake{stays: true, slow: []string{"sinks", "runs"}}
		took := f.run(t, nil, within(drain))
		if f.order[len(f.order)-1] != "runs" || slices.Contains(f.expired, "runs") || took >= max(drain, MinBudget) {
			t.Errorf("with a drain of %s the steps began at %v and took %s", drain, f.began, took)
		}
	}
}

func TestCancelingLeavesTheRunsALimitedTime(t *testing.T) {
	f := &fake{stays: true, slow: []string{"runs"}}
	took := f.run(t, nil, func() (context.Context, context.CancelFunc) {
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		return ctx, cancel
	})
	if waited := took - f.began["runs"]; waited != MinBudget {
		t.Errorf("the runs had %s, want %s", waited, MinBudget)
	}
}

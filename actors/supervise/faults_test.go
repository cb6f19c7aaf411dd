package supervise_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/supervise"
)

// faultsRecorder is a child that records what it receives.
type faultsRecorder struct {
	*house
	path string
	got  []string
}

func faultsInHouse(t *testing.T, fn func(t *testing.T, w *faultsRecorder)) {
	t.Helper()
	inHouse(t, supervise.Default, func(t *testing.T, h *house) {
		h.tree.EnableFaults()
		w := &faultsRecorder{house: h}
		w.path = h.hires("c", func(ctx actor.Context) { w.got = append(w.got, fmt.Sprintf("%T", ctx.Message())) })
		w.got = nil
		fn(t, w)
	})
}

func (w *faultsRecorder) send(msg any) { w.system.Root.Send(w.system.NewLocalPID(w.path), msg) }

func (w *faultsRecorder) expect(want ...string) {
	w.t.Helper()
	synctest.Wait()
	if !slices.Equal(w.got, want) {
		w.t.Fatalf("the actor received %v, want %v", w.got, want)
	}
	w.got = nil
}

func (w *faultsRecorder) started(heal func(), err error) func() {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
	return heal
}

func TestFaultsPauseHoldsMessagesUntilEveryPauseAboveHasEnded(t *testing.T) {
	faultsInHouse(t, func(t *testing.T, w *faultsRecorder) {
		resumeParent, resumeChild := w.started(w.tree.Pause("p")), w.started(w.tree.Pause(w.path))
		w.send(1)
		w.send("two")
		resumeChild()
		w.expect()
		if p, _ := w.tree.Get(w.path); p.Remark != supervise.PausedWarning || p.Mailbox != 2 {
			t.Errorf("remark %q and %d messages waiting, want a paused actor with 2", p.Remark, p.Mailbox)
		}
		resumeParent()
		w.expect("int", "string")
		if _, err := w.tree.Pause("p/none"); !errors.Is(err, supervise.ErrNoPart) {
			t.Errorf("pausing an unknown actor: %v", err)
		}
	})
}

func TestFaultsAPausedActorStopsAndItsSuccessorIsPaused(t *testing.T) {
	faultsInHouse(t, func(_ *testing.T, w *faultsRecorder) {
		resume := w.started(w.tree.Pause(w.path))
		w.system.Root.Stop(w.system.NewLocalPID(w.path))
		w.expect("*actor.Stopping", "*actor.Stopped")
		w.hires("c", func(ctx actor.Context) { w.got = append(w.got, fmt.Sprintf("%T", ctx.Message())) })
		w.send(1)
		w.expect("*actor.Started")
		resume()
		w.expect("int")
	})
}

func TestFaultsKeepDownStartsTheActorOnlyWhenRevived(t *testing.T) {
	faultsInHouse(t, func(t *testing.T, w *faultsRecorder) {
		for range supervise.Default.GiveUp + 1 { // it never counts towards FAILED
			revive := w.started(w.tree.KeepDown(w.path, time.Now().Add(time.Second)))
			w.expect("*actor.Restarting")
			w.send(1)
			pass(time.Second)
			w.expect()
			if p, _ := w.tree.Get(w.path); p.State != supervise.Backoff || !w.tree.Suspended(w.path) {
				t.Fatalf("the actor is %s while it is kept down", p.State)
			}
			revive()
			w.expect("*actor.Started", "int")
		}
		if p, _ := w.tree.Get(w.path); p.State != supervise.Running || p.Restarts != supervise.Default.GiveUp+1 {
			t.Errorf("the actor is %s after %d restarts", p.State, p.Restarts)
		}
	})
}

func TestFaultsAnActorThatIsKeptDownStops(t *testing.T) {
	faultsInHouse(t, func(_ *testing.T, w *faultsRecorder) {
		revive := w.started(w.tree.KeepDown(w.path, time.Now().Add(time.Hour)))
		w.expect("*actor.Restarting")
		w.system.Root.Stop(w.system.NewLocalPID(w.path))
		w.expect("*actor.Started", "*actor.Stopping", "*actor.Stopped")
		revive()
		w.expect()
	})
}

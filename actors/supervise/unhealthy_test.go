package supervise_test

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/health"
)

func TestUnhealthyNamesActorsThatAreStuckDownOrCrashLooping(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		quiet := slog.New(slog.DiscardHandler)
		system := actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return quiet }))
		tree := supervise.NewTree(system, quiet)
		tree.EnableFaults()
		props := tree.Props("worker", supervise.Default, func() actor.Actor {
			return actor.ReceiveFunc(func(ctx actor.Context) {
				if d, ok := ctx.Message().(time.Duration); ok {
					time.Sleep(d)
				}
			})
		})
		pid, err := system.Root.WithGuardian(tree.Guardian()).SpawnNamed(props, "worker")
		if err != nil {
			t.Fatal(err)
		}
		after := func(seconds int, want string) {
			t.Helper()
			var got string
			for range seconds {
				time.Sleep(time.Second)
				got = ""
				for _, p := range tree.Check() {
					if p.Cause != health.Stalled && p.Under("worker") {
						got += strings.TrimPrefix(p.Reason, p.Actor+" ")
					}
				}
			}
			if !strings.HasPrefix(got, want) || want == "" && got != "" {
				t.Errorf("after %d s: %q, want %q", seconds, got, want)
			}
		}
		for range 20 {
			system.Root.Send(pid, 450*time.Millisecond)
		}
		after(10, "") // busy
		system.Root.Send(pid, 6500*time.Millisecond)
		after(5, "is stuck")
		after(2, "")

		system.Root.Send(pid, 70*time.Second)
		for _, hung := range []bool{false, true} {
			after(33, "is stuck")
			if got := tree.Problems()[0]; got.NeedsRestart != hung {
				t.Errorf("%+v: want NeedsRestart to be %v", got, hung)
			}
		}
		after(6, "")

		revive, err := tree.KeepDown("worker", time.Now().Add(time.Hour))
		if err != nil {
			t.Fatal(err)
		}
		after(2, "is down")
		revive()
		after(60, "")

		for _, want := range []string{"", "", "is crash-looping: bug"} {
			if err := tree.Kill("worker", "bug"); err != nil {
				t.Fatal(err)
			}
			after(2, want)
		}
		after(15, "")
		system.Root.Stop(pid)
		time.Sleep(2 * time.Second)
	})
}

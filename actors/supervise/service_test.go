package supervise_test

import (
	"log/slog"
	"testing"
	"testing/synctest"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/supervise"
)

func TestAKilledServiceDoesNotWorkDuringItsBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := slog.New(slog.DiscardHandler)
		system := actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return log }))
		defer system.Shutdown()
		tree := supervise.NewTree(system, log)
		s := supervise.NewService("loop", func(r *supervise.Run) { <-r.Ctx.Done() })
		if err := s.Start(tree, nil); err != nil {
			t.Fatal(err)
		}
		defer s.Stop()
		synctest.Wait()

		if err := tree.Kill("loop", "killed"); err != nil {
			t.Fatal(err)
		}
		synctest.Wait() // no time passes, so the backoff lasts
		if status, err := tree.Get("loop"); err != nil || status.State != supervise.Backoff {
			t.Fatalf("the service is %s, %v; want it in backoff", status.State, err)
		}
		if s.Current().Proceed() {
			t.Error("the run goes on")
		}
	})
}

package supervise_test

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/task"
)

type idle struct{}

func (idle) Receive(actor.Context) {}

// One bug may panic in a goroutine of each request. That must not use up the actor's restarts.
func TestPanicsOfManyGoroutinesRestartTheirActorOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := slog.New(slog.DiscardHandler)
		tree := supervise.NewTree(actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return log })), log)
		props := tree.Props("peer", supervise.Default, func() actor.Actor { return idle{} })
		if _, err := tree.System().Root.WithGuardian(tree.Guardian()).SpawnNamed(props, "peer"); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		for range 2 * supervise.Default.GiveUp {
			task.Go(tree.Owner("peer"), func() { panic("planted") })
		}
		time.Sleep(time.Hour)
		p, err := tree.Get("peer")
		if err != nil || p.State != supervise.Running || p.Restarts != 1 || p.Reason != "planted" || !strings.Contains(p.Stack, "owner_test.go") {
			t.Errorf("got %+v, %v; want one restart, with the stack of the goroutine", p, err)
		}
	})
}

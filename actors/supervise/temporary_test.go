package supervise_test

import (
	"errors"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/supervise"
)

// tally has no lock: the race detector checks that its methods never overlap.
type tally struct {
	received, undelivered int
	reasons               []error
}

func (a *tally) Receive(ctx actor.Context) {
	if a.received++; ctx.Message() == "panic" {
		panic("on purpose")
	}
}

func (a *tally) Ended(reason error) {
	a.reasons = append(a.reasons, reason)
	panic("even this must not keep it in the tree")
}

func (a *tally) Undelivered(msg any) {
	if _, ours := msg.(string); ours {
		a.undelivered++
	}
}

func (a *tally) Client() supervise.Client { return supervise.Client{ID: "app"} }

func TestATemporaryActorGetsEachMessageOnceAndIsNotRestarted(t *testing.T) {
	for name, end := range map[string]func(*supervise.Tree, *supervise.Temporary) error{
		"stop":    func(_ *supervise.Tree, c *supervise.Temporary) error { c.Stop(); return nil },
		"panic":   func(_ *supervise.Tree, c *supervise.Temporary) error { c.Send("panic"); return nil },
		"kill":    func(tree *supervise.Tree, _ *supervise.Temporary) error { return tree.Kill("c", "test") },
		"restart": func(tree *supervise.Tree, _ *supervise.Temporary) error { return tree.Restart("c") },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				quiet := slog.New(slog.DiscardHandler)
				system := actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return quiet }))
				tree, a := supervise.NewTree(system, quiet), new(tally)
				c := tree.NewTemporary()
				if _, err := system.Root.WithGuardian(tree.Guardian()).SpawnNamed(c.Props("client", a), "c"); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
				if p, err := tree.Get("c"); err != nil || p.Client.ID != "app" {
					t.Fatalf("in the tree: %+v, %v", p, err)
				}
				const senders, each = 4, 500
				var all sync.WaitGroup
				for i := range senders {
					all.Go(func() {
						for n := range each {
							if c.Send("work"); i == 0 && n == each/2 {
								if err := end(tree, c); err != nil {
									t.Error(err)
								}
							}
						}
					})
				}
				all.Wait()
				time.Sleep(time.Hour)
				c.Send("late")
				synctest.Wait()

				want := senders*each + 1
				if name == "panic" {
					want++
				}
				if a.received+a.undelivered != want || a.undelivered == 0 || len(a.reasons) != 1 {
					t.Fatalf("%+v, want %d messages and one end", a, want)
				}
				if errors.Is(a.reasons[0], supervise.ErrStopped) == (name == "panic") {
					t.Errorf("ended with %v", a.reasons[0])
				}
				if live, ended := tree.Snapshot(); len(live) != 0 || len(ended) != 1 || ended[0].Messages < int64(a.received) {
					t.Errorf("live %+v, ended %+v; want only a total of at least %d messages", live, ended, a.received)
				} else if (ended[0].Restarts == 1) != (name == "panic") {
					t.Errorf("%d restarts counted, want one for a panic only", ended[0].Restarts)
				}
			})
		})
	}
}

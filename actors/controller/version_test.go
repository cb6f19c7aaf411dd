package controller_test

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/release"
)

// pass lets virtual time go by.
func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// newUpgradedCluster has the metadata of nodes that have said no release. Node 3 is down.
func newUpgradedCluster(t *testing.T) *cluster {
	c := newNodes(t, 3)
	c.wires.set(3, true)
	for n := int32(3); n > 0; n-- {
		b := c.broker(n)
		b.Store, b.Incarnation = fmt.Sprintf("store-%d", n), 1
		if err := c.nodes[1].RegisterAs(t.Context(), b, 0); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

func TestTheClusterVersionWaitsForEveryNode(t *testing.T) {
	for name, last := range map[string]func(*cluster){
		"comes back": func(c *cluster) { c.wires.set(3, false) },
		"is removed": func(c *cluster) {
			c.log.voters = []int32{1, 2}
			if err := c.nodes[1].Drain(c.t.Context(), controller.Drain{Node: 3, Remove: true}); err != nil {
				c.t.Fatal(err)
			}
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newUpgradedCluster(t)
			pass(time.Minute)
			if image := c.nodes[2].Image(); image.Version() != release.Previous || image.GivesThirdVoters() {
				t.Errorf("with node 3 down the version is %d, want %d", image.Version(), release.Previous)
			}
			last(c)
			pass(time.Minute)
			if image := c.nodes[2].Image(); image.Version() != release.Current || !image.GivesThirdVoters() {
				t.Errorf("after node 3 %s the version is %d, want %d", name, image.Version(), release.Current)
			}
		})
	}
}

func TestANewClusterRefusesANodeBelowItsVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t, 2)
		c.register(1)
		if got := c.nodes[1].Image().Version(); got != release.Current {
			t.Errorf("a new cluster has version %d, want %d", got, release.Current)
		}
		err := c.nodes[2].RegisterAs(t.Context(), c.broker(2), 0)
		wantReleaseRefused(t, err, "node 2 runs release 6, but the cluster version is 7 and cannot be lowered: start the node with release 7 or later")
		if _, registered := c.nodes[1].Image().Broker(2); registered {
			t.Error("the refused node is in the metadata")
		}
	})
}

// wantReleaseRefused checks the code too, since only that ends a node's start.
func wantReleaseRefused(t *testing.T, err error, want string) {
	t.Helper()
	if !errors.Is(err, kerr.UnsupportedVersion) || !strings.HasSuffix(err.Error(), want) {
		t.Errorf("got %v, want UNSUPPORTED_VERSION with %q", err, want)
	}
}

// addNodeWithFeatures registers a running node of a release without numbers, which lists count features.
func (c *cluster) addNodeWithFeatures(n int32, count int) {
	system := actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) }))
	c.t.Cleanup(system.Shutdown)
	system.ProcessRegistry.Address = fmt.Sprint(n)
	c.wires.join(n, system)
	answer := actor.PropsFromFunc(func(ctx actor.Context) {
		if _, asked := ctx.Message().(controller.MoveReplicas); asked {
			ctx.Respond(controller.Changed{Features: make([]string, count)})
		}
	})
	if _, err := system.Root.SpawnNamed(answer, "controller"); err != nil {
		c.t.Fatal(err)
	}
	if err := c.nodes[1].RegisterAs(c.t.Context(), c.broker(n), 0); err != nil {
		c.t.Fatal(err)
	}
}

func TestAnUpgradedNodeDoesNotStartBesideOneThatLacksAFeature(t *testing.T) {
	const featuresOf65756b96 = 13
	for _, count := range []int{0, featuresOf65756b96 - 1, featuresOf65756b96} {
		synctest.Test(t, func(t *testing.T) {
			c := newNodes(t, 1)
			c.addNodeWithFeatures(2, count)
			_, err := c.nodes[1].RegisterBroker(t.Context(), c.broker(1))
			complete := count == featuresOf65756b96
			if !complete {
				wantReleaseRefused(t, err, "node 2 runs a release before 65756b96, from which there is no rolling upgrade: stop all nodes, then start them with this release")
			} else if err != nil {
				t.Errorf("beside 65756b96: %v", err)
			}
			if got := c.nodes[1].Image().Uses("refill"); got != complete {
				t.Errorf("beside a node with %d features, they are recorded: %t", count, got)
			}
		})
	}
}

func TestAnUpgradedNodeRecordsTheFeaturesButStartsNoSubsystem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newUpgradedCluster(t)
		c.register(2)
		n := c.nodes[2]
		for mark, want := range map[controller.Mark]bool{
			"refill": true, "recovery": true, "streams groups": false, controller.Fleet: false, controller.Links: false, controller.Tiering: false,
		} {
			if got := n.Image().Uses(mark); got != want {
				t.Errorf("%q is recorded: %t, want %t", mark, got, want)
			}
		}
		if err := n.Use(t.Context(), controller.Links); err != nil || !n.Image().Uses(controller.Links) {
			t.Errorf("the first link, with node 3 down: %v", err)
		}
	})
}

func TestOnlyAnOperatorsStreamsVersionOfZeroHolds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, ctx := newCluster(t, 2).nodes[2], t.Context()
		// Without the item it is 0, as in a cluster that was created before streams groups.
		if _, err := n.PutItems(ctx, []inventory.Item{{Kind: inventory.FeatureLevel, Name: "streams.version"}}); err != nil || n.Image().ServesStreamsGroups() {
			t.Fatalf("the level was not deleted: %v", err)
		}
		if err := n.ServeStreamsGroups(ctx); err != nil || !n.Image().ServesStreamsGroups() {
			t.Fatalf("an inherited 0 was not raised: %v", err)
		}
		if err := controller.FirstError(n.UpdateFeatures(ctx, []controller.FeatureLevel{{Name: "streams.version", Down: true}}, false)); err != nil {
			t.Fatal(err)
		}
		if err := n.ServeStreamsGroups(ctx); !errors.Is(err, kerr.UnsupportedVersion) || n.Image().ServesStreamsGroups() {
			t.Errorf("after an operator's 0: got %v, want a refusal", err)
		}
	})
}

// Package partitiontest runs partitions for the tests of those who work on them.
package partitiontest

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/persistence"
)

// Spawner spawns below the guardian of a tree.
type Spawner struct {
	root   *actor.RootContext
	system *actor.ActorSystem
}

// Under is the Spawner of tree.
func Under(tree *supervise.Tree) Spawner {
	return Spawner{tree.System().Root.WithGuardian(tree.Guardian()), tree.System()}
}

// SpawnNamed implements partition.Spawner.
func (s Spawner) SpawnNamed(p *actor.Props, name string) (*actor.PID, error) {
	return s.root.SpawnNamed(p, name)
}

// ActorSystem implements partition.Spawner.
func (s Spawner) ActorSystem() *actor.ActorSystem { return s.system }

// Node is a store, and a tree for what works on it. It ends with its test.
type Node struct {
	Spawner
	Tree  *supervise.Tree
	Store *persistence.Store
	t     testing.TB
}

// Quiet is a logger for what no test looks at.
var Quiet = slog.New(slog.DiscardHandler)

// New starts a node.
func New(t testing.TB) *Node {
	t.Helper()
	store, err := persistence.Open(t.TempDir(), persistence.Options{Log: Quiet, MinFree: 1 << 20, Fatal: func(err error) { t.Errorf("the store stopped: %v", err) }})
	if err != nil {
		t.Fatal(err)
	}
	system := actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return Quiet }))
	tree := supervise.NewTree(system, Quiet)
	t.Cleanup(func() {
		store.Close()
		system.Shutdown()
	})
	return &Node{Under(tree), tree, store, t}
}

// Partition starts a partition, with this node as its only replica, and waits until it
// leads.
func (n *Node) Partition(id partition.ID, topic [16]byte) partition.Ref {
	n.t.Helper()
	r, err := partition.Start(n, partition.Env{
		Store: n.Store, Tree: n.Tree, Log: Quiet, Node: 1, ID: id, TopicID: topic, Config: partition.Defaults(), TendEvery: time.Hour,
	})
	if err == nil {
		err = r.AwaitStart(n.t.Context())
	}
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { n.Stop(r.PID()) })
	return r
}

// Stop ends an actor.
func (n *Node) Stop(pid *actor.PID) {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	n.system.Root.Stop(pid)
	if err := n.Tree.AwaitGone(ctx, pid.Id); err != nil {
		n.t.Error(err)
	}
}

package broker

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/group"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/actors/txn"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence"
)

// StopFollowing lets the metadata change without anything following it.
func (b *Broker) StopFollowing() { b.Placement.loop.stop() }

// HoldMoves leaves what this node leads where it is, until resume.
func (b *Broker) HoldMoves() (resume func()) { return b.Hold("reassignment") }

// LookAtMoves does once what HoldMoves has stopped.
func (b *Broker) LookAtMoves(ctx context.Context) {
	newShepherd(b.reassignment, b.reassignment.loop.service.Current()).look(ctx)
}

func (b *Broker) loop(name string) *loop {
	all := b.lifecycle.stopOrder
	return all[slices.IndexFunc(all, func(l *loop) bool { return l.name == name })]
}

// Hold stops a loop until resume, which starts a new incarnation.
func (b *Broker) Hold(name string) (resume func()) {
	l := b.loop(name)
	l.stop()
	_ = b.env.under.system.Root.StopFuture(b.env.under.system.NewLocalPID("broker/" + name)).Wait()
	return func() {
		if err := l.start(b.env); err != nil {
			panic(err)
		}
	}
}

// PanicIn panics in a goroutine of a loop; false if the loop does not run.
func (b *Broker) PanicIn(name, reason string) bool {
	if !b.Works(name) {
		return false
	}
	b.loop(name).service.Current().Start(func() {
		var tasks task.Group
		tasks.Start(func() { panic(reason) })
		tasks.Wait()
	})
	return true
}

// Works says whether a loop has an incarnation that was not cancelled.
func (b *Broker) Works(name string) bool {
	run := b.loop(name).service.Current()
	return run != nil && run.Ctx.Err() == nil
}

// InterruptedPass is a pass of the held reconciler that is cancelled after its first topic.
func (b *Broker) InterruptedPass() {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	b.Placement.last = nil
	_ = b.Placement.become(ctx, b.Catalog.image(), false)
}

// PanicAfterCoordinatorStart makes the held reconciler panic once, when it has just
// started a group coordinator.
func (b *Broker) PanicAfterCoordinatorStart() {
	b.Coordination.groups.start = func(log partition.Ref) (group.Ref, error) {
		b.Coordination.groups.start = b.Coordination.startGroups
		_, _ = b.Coordination.startGroups(log)
		panic("in the middle of a pass")
	}
}

// Tree is the node's supervision tree.
func (b *Broker) Tree() *supervise.Tree { return b.env.Tree }

// HoldMetadata keeps the node from reading what is new in the metadata, until resume.
func (b *Broker) HoldMetadata() (resume func()) {
	b.lifecycle.gate.Lock()
	return sync.OnceFunc(b.lifecycle.gate.Unlock)
}

// Metadata is the node's replica of the partition that holds the metadata.
func (b *Broker) Metadata() partition.Ref { return *b.Catalog.metadata.Load() }

// Known is for how long a node has known of the partitions of a topic.
func Known() func(*controller.Topic) time.Duration {
	s := scaler{grown: map[controller.TopicID]grown{}}
	return s.known
}

// AppendAt forwards an append to another node.
func (b *Broker) AppendAt(node int32, a partition.Append) {
	b.Appender.appendAt(node, 0, partition.ID{Topic: "orders"}, a)
}

// StoreDir is the node's data directory.
func (b *Broker) StoreDir() string { return b.env.Store.Disks()[0].Dir }

// Txns are all coordinators of transactions on this node.
func (c *Coordination) Txns() []txn.Ref { return c.txns.here() }

// StoredClusterVersion is the value of its key, or "".
func (b *Broker) StoredClusterVersion() string {
	text, _, _ := b.env.Store.Get(clusterVersionKey)
	return string(text)
}

// DeleteClusterVersion leaves the store as 65756b96 wrote it.
func (b *Broker) DeleteClusterVersion() error {
	return b.env.Store.Do(&persistence.Write{Deletes: [][]byte{clusterVersionKey}})
}

package broker

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/group"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/producer"
	"github.com/sluicehq/sluice/actors/share"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/actors/txn"
	"github.com/sluicehq/sluice/internal/topic/logcleaner"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// These methods were released on Broker; a new one goes on its part only. Those with a value
// receiver were released in the method set of Broker as well as *Broker.

// Stop ends the partitions and coordinators, and returns when they have ended:
// the store may be closed then.
func (b *Broker) Stop() { b.lifecycle.stop() }

// WhileConnected returns a context that ends once this node is isolated from its cluster.
func (b *Broker) WhileConnected() context.Context { return b.watchdog.isolation.whileConnected() }

// Isolated reports whether this node has been without the controller and most other nodes for a second or two.
func (b *Broker) Isolated() bool { return b.WhileConnected().Err() != nil }

// FullDisk is the disk of a node of the cluster, if it is known to be full.
func (b *Broker) FullDisk(node int32) (disk persistence.DiskStatus, full bool) {
	return b.disks.fullDisk(node)
}

// CompactionStats counts the compaction of the partitions on this node.
func (b *Broker) CompactionStats() logcleaner.Stats { return b.placement.cleaners.Stats() }

// ThrottledBytes counts what this node has sent to each other one under a replication throttle.
func (b *Broker) ThrottledBytes() map[int32]int64 { return b.placement.throttle.SentBytes() }

// AppendTo appends a batch to a partition, whichever node leads it. Of one that
// fails it may be unknown whether it will be there.
func (b Broker) AppendTo(id partition.ID, a partition.Append) { b.appender.AppendTo(id, a) }

// Target is a partition for a sink, whichever node leads it.
func (b Broker) Target(id partition.ID) (producer.Target, error) { return b.appender.Target(id) }

// Elect has a partition led by another of its replicas. It blocks until that
// replica is about to lead.
func (b Broker) Elect(ctx context.Context, id partition.ID, to int32) error {
	return b.balancer.Elect(ctx, id, to)
}

// Controller is [Catalog.Controller].
func (b Broker) Controller() controller.Ref { return b.Catalog.Controller() }

// Node is [Catalog.Node].
func (b Broker) Node() int32 { return b.Catalog.Node() }

// Settings is [Catalog.Settings].
func (b Broker) Settings() Settings { return b.Catalog.Settings() }

// HandOver has other nodes lead what this one leads, and returns when they do, or
// ctx ends; left is what this node leads then. It gets nothing new from then on, also
// where it leads nothing now.
func (b Broker) HandOver(ctx context.Context) (left int, err error) { return b.handover.HandOver(ctx) }

// Release has other nodes run those agents of this one that do not run here any more;
// runs says which do.
func (b Broker) Release(ctx context.Context, runs func(agent string) bool) error {
	return b.handover.Release(ctx, runs)
}

// HeldPartitions says of each replica that is held back after a restore what it waits for.
func (b Broker) HeldPartitions() (list []string) { return b.heldLogs.HeldPartitions() }

// AwaitCluster returns when the cluster knows of this node, in this run of it.
func (b Broker) AwaitCluster(ctx context.Context) error { return b.registrar.AwaitCluster(ctx) }

// CopyWaits says why a node on a copied data directory does not serve yet, or returns "".
func (b Broker) CopyWaits() string { return b.registrar.CopyWaits() }

// Obstacle says what an operator has to do where this node has heard of nobody who leads
// the metadata for a while; "" where it could lead them itself, or who could is not here.
// To give a node up is advice for where nobody else has a vote.
func (b Broker) Obstacle() string { return b.registrar.Obstacle() }

// Register tells the cluster how clients reach this node, and returns when it
// knows. Where ctx ends before that, the broker goes on trying.
func (b Broker) Register(ctx context.Context, host string, port int32) error {
	return b.RegisterListeners(ctx, host, port, "")
}

// RegisterListeners is Register with further listeners; see controller.Broker.
func (b Broker) RegisterListeners(ctx context.Context, host string, port int32, listeners string) error {
	return b.registrar.RegisterListeners(ctx, host, port, listeners)
}

// Problems are what a node of the cluster, which may be this one, reports as wrong with itself.
func (b Broker) Problems(node int32) []Problem { return b.watchdog.Problems(node) }

// Warnings name the full data disks, the recent losses and the unrecorded offsets of a node of the cluster, which may be this one.
func (b Broker) Warnings(node int32) []string { return b.watchdog.report(node).Warnings }

// ReportActors tells the other nodes what is wrong with the actors, in place of a watchdog that does not run.
func (b Broker) ReportActors(found []supervise.Problem) { b.watchdog.ReportActors(found) }

// Deprecated: use [Catalog.Partition].
func (b Broker) Partition(id partition.ID) (partition.Ref, error) { return b.Catalog.Partition(id) }

// Deprecated: use [Catalog.Partitions].
func (b Broker) Partitions(fn func(partition.Ref)) { b.Catalog.Partitions(fn) }

// Deprecated: use [Catalog.ShortestRetention].
func (b Broker) ShortestRetention() (shortest time.Duration, setting string) {
	return b.Catalog.ShortestRetention()
}

// Deprecated: use [Coordination.AddToTxn].
func (b Broker) AddToTxn(a txn.Add) { b.Coordination.AddToTxn(a) }

// Deprecated: use [Coordination.AwaitGroups].
func (b Broker) AwaitGroups(ctx context.Context) error { return b.Coordination.AwaitGroups(ctx) }

// Deprecated: use [Coordination.AwaitTxns].
func (b Broker) AwaitTxns(ctx context.Context) error { return b.Coordination.AwaitTxns(ctx) }

// Deprecated: use [Coordination.Coordinate].
func (b Broker) Coordinate(id string, body kmsg.Request, done func(kmsg.Response)) {
	b.Coordination.Coordinate(id, body, done)
}

// Deprecated: use [Coordination.ForgetShare].
func (b Broker) ForgetShare(groupID string) { b.Coordination.ForgetShare(groupID) }

// Deprecated: use [Coordination.Group].
func (b Broker) Group(groupID string) (group.Ref, error) { return b.Coordination.Group(groupID) }

// Deprecated: use [Coordination.GroupPartition].
func (b Broker) GroupPartition(groupID string) (partition.ID, error) {
	return b.Coordination.GroupPartition(groupID)
}

// Deprecated: use [Coordination.Groups].
func (b Broker) Groups() []group.Ref { return b.Coordination.Groups() }

// Deprecated: use [Coordination.HasGroups].
func (b Broker) HasGroups() bool { return b.Coordination.HasGroups() }

// Deprecated: use [Coordination.HasTxns].
func (b Broker) HasTxns() bool { return b.Coordination.HasTxns() }

// Deprecated: use [Coordination.Share].
func (b Broker) Share() share.Ref { return b.Coordination.Share() }

// Deprecated: use [Coordination.Txn].
func (b Broker) Txn(transactionalID string) (txn.Ref, error) {
	return b.Coordination.Txn(transactionalID)
}

// Deprecated: use [Coordination.Txns].
func (b Broker) Txns() []txn.Ref { return b.Coordination.Txns() }

// Deprecated: use [Catalog.FreeBytes].
func (b Broker) FreeBytes() int64 { return b.Catalog.FreeBytes() }

// Deprecated: use [Catalog.VolumeBytes].
func (b Broker) VolumeBytes() int64 { return b.Catalog.VolumeBytes() }

// Deprecated: use [Progress.AwaitAll].
func (b Broker) AwaitAll(ctx context.Context) error { return b.Progress.AwaitAll(ctx) }

// Deprecated: use [Progress.AwaitLeaders].
func (b Broker) AwaitLeaders(ctx context.Context, names ...string) error {
	return b.Progress.AwaitLeaders(ctx, names...)
}

// Deprecated: use [Progress.AwaitTopics].
func (b Broker) AwaitTopics(ctx context.Context, names ...string) error {
	return b.Progress.AwaitTopics(ctx, names...)
}

// Deprecated: use [Leaders.ControllerNode].
func (b Broker) ControllerNode() int32 { return b.Leaders.ControllerNode() }

// Deprecated: use [Leaders.Leader].
func (b Broker) Leader(id partition.ID) (node, epoch int32, ok bool) { return b.Leaders.Leader(id) }

// Deprecated: use [Leaders.Leadership].
func (b Broker) Leadership(id partition.ID) (node, epoch int32, inSync []int32, ok bool) {
	return b.Leaders.Leadership(id)
}

// Deprecated: use [Leaders.Named].
func (b Broker) Named(image *controller.Image) func(controller.Broker) bool {
	return b.Leaders.Named(image)
}

// Deprecated: use [Leaders.Nearest].
func (b Broker) Nearest(ref partition.Ref, rack string) int32 { return b.Leaders.Nearest(ref, rack) }

// Deprecated: use [Leaders.Quorum].
func (b Broker) Quorum(ctx context.Context) (QuorumIs, error) { return b.Leaders.Quorum(ctx) }

// Deprecated: use [Leaders.Reachable].
func (b Broker) Reachable(image *controller.Image, node int32) bool {
	return b.Leaders.Reachable(image, node)
}

// Deprecated: use [LagReader.Ends].
func (b Broker) Ends(ctx context.Context, ids []partition.ID) []record.Offset {
	return b.LagReader.Ends(ctx, ids)
}

// Deprecated: use [LagReader.Lags].
func (b Broker) Lags(ctx context.Context) (lags []Lag) { return b.LagReader.Lags(ctx) }

// Deprecated: use [LagReader.TimesAt].
func (b Broker) TimesAt(ctx context.Context, ids []partition.ID, from []int64) []int64 {
	return b.LagReader.TimesAt(ctx, ids, from)
}

// RepairLog has damage in the store's log called name repaired, if that is a partition's.
//
// Deprecated: a partition learns of damage from its log, whoever has read it.
func (b *Broker) RepairLog(name string, err error) {
	b.Catalog.replicas(func(r partition.Ref) {
		if partition.LogName(r.TopicID(), r.ID().Index) == name {
			r.ReportDamage(err)
		}
	})
}

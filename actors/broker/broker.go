// Package broker is what a node runs of topics: the controller, the partitions
// that the metadata puts on this node, and the coordinators of groups and
// transactions. Nobody orders it to start a partition: it follows the metadata,
// and makes itself look like it.
package broker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/broker/internal/throttle"
	"github.com/sluicehq/sluice/actors/consumer"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/group"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/producer"
	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/logcleaner"
	"github.com/sluicehq/sluice/internal/membudget"
	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/persistence"
)

var (
	// ErrUnknownPartition says that no such partition runs on this node, or that
	// it does not run yet.
	ErrUnknownPartition = errors.New("no such partition on this node")
	// ErrCoordinatorLoading says that a coordinator will be there soon.
	ErrCoordinatorLoading = errors.New("the coordinator is loading")
	// ErrNotCoordinator is what NotCoordinatorError is.
	ErrNotCoordinator = errors.New("another node is the coordinator")
	// ErrNoCoordinator says that nobody leads the coordinator's partition now.
	ErrNoCoordinator = errors.New("the coordinator is not available: its partition has no leader")
)

// Settings are what a broker is told by its node.
type Settings struct {
	Node int32 // from 1
	Rack string
	controller.Settings
	// OffsetsPartitions and TransactionsPartitions are how many partitions the
	// coordinators' topics are made with.
	OffsetsPartitions, TransactionsPartitions int32
	Groups                                    group.Config // the zero value: Kafka's defaults
	// Configs are configs of brokers that the node was started with, by Kafka's
	// names.
	Configs map[string]string
	// ControllerOnly keeps replicas and agents off the node.
	ControllerOnly bool
	// NoListener says that the node will open no Kafka listener, which keeps replicas off it.
	NoListener bool
}

// Endpoints are where clients reach a node; see controller.Broker.
type Endpoints struct {
	Host      string
	Port      int32
	Listeners string
}

// Env is what a broker gets from its node.
type Env struct {
	Store    *persistence.Store
	Tree     *supervise.Tree
	Log      *slog.Logger
	Settings Settings
	// Memory bounds the state of producers, groups and transactions, and compaction; zero: nothing does.
	Memory membudget.State
	// Tier reads tiered records; nil: the node has no store.
	Tier *tiered.Tier
	// Endpoints go into the first registration, so that no client is told those of the last run.
	// Zero keeps those until Register.
	Endpoints Endpoints

	// What follows is for a node of a cluster.

	// Exchange carries what replicas say to each other; nil: the node is alone.
	Exchange *replica.Exchange
	// Peers has fn told of each other node that can be reached, and from then on
	// of each that comes or goes. fn may still run when stop returns.
	Peers func(fn func(node int32, up bool)) (stop func())
	// BrokenLinks describes the links to running nodes that fail. It may be nil, and must not block.
	BrokenLinks func() []string
	// ForeignPeers describes the peers that belong to another cluster. It may be nil, and must not block.
	ForeignPeers func() []string
	// AddressCurrent reports whether clients may be told another node's address; nil: always.
	// The metadata of a copy has the addresses of the original, which may still run.
	AddressCurrent func(controller.Broker) bool
	// Founders are the nodes that the cluster begins with. Without any, and with an
	// Exchange, the node joins a cluster that is there: whoever can be reached is
	// asked.
	Founders []int32
	// Others: the node is told where other nodes are. The only founder asks them first
	// whether the cluster has begun.
	Others bool
	// Founded returns the other nodes that have been heard to be in a cluster. It may be nil.
	Founded func() []int32
	// Unled is told whether nobody leads the metadata, as far as those know whom the node
	// asks to be taken in. nil: nobody is told.
	Unled func(bool)
	// Name of the node, StoreID of its directory, Incarnation of its process and
	// the Sequence that its store has reached; see controller.Broker.
	Name        string
	StoreID     string
	Incarnation uint64
	Sequence    func() uint64 // nil: it is not told
	// Admitted reports that the cluster is fenced by now if it is behind its tier; nil: it has none.
	Admitted func() bool
}

// Broker starts the parts of a node's broker and stops them. Its methods, most of which
// are those of the embedded parts, are for all goroutines; those with a context block.
type Broker struct {
	*catalog
	*leaders
	*registrar
	*progress
	*appender
	*coordination
	*lagReader
	*watchdog
	*balancer
	*handover
	*heldLogs
	recovery     *recovery
	unmet        *unmetPeers
	disks        *diskMonitor
	throttle     *throttle.Throttle
	placement    *placement
	reassignment *reassignment
	scaler       *scaler
	gapSkipper   *gapSkipper

	starting sync.Mutex         // held while the parts are started, and stopped
	done     context.CancelFunc // nothing is started any more
	// decidedAlone: when the metadata was started nobody else had a say in it.
	decidedAlone bool
	unwatch      func() // ends Env.Peers
	gate         gate
}

// metadataID is the partition that holds the metadata. Its topic's id is Kafka's.
var (
	metadataID      = partition.ID{Topic: "__cluster_metadata"}
	metadataTopicID = controller.TopicID{15: 1}
)

// changeMax bounds one batch of the metadata in bytes: many topics at once, or
// the text of a topology.
const changeMax = 64 << 20

// startMax is how long the metadata may take to be read.
const startMax = time.Minute

// Start starts the broker of a node. A node that is alone has its metadata when
// Start returns, and one that joins knows the cluster; where it takes several to
// have a cluster, see AwaitCluster. The partitions start behind its back, many at
// a time; see AwaitAll.
func Start(ctx context.Context, env Env) (*Broker, error) {
	restored, err := env.Store.Restored()
	if err != nil {
		return nil, fmt.Errorf("start the broker: %w", err)
	}
	_, repaired, err := env.Store.Get(persistence.RepairedKey())
	if err != nil {
		return nil, fmt.Errorf("start the broker: %w", err)
	}
	b := assemble(env, restored)
	b.recovery.repaired.Store(repaired)
	var set copyState
	if restored.Adopting { // an earlier release has restored it
		set = copied
	}
	if err = errors.Join(b.heldLogs.setState(0, set), b.registrar.branch.load(env.Store)); err == nil {
		b.registrar.copyWaits, err = b.guardCopiedMetadata()
	}
	if err == nil {
		b.unmet, err = loadUnmet(b.nodeEnv, restored)
	}
	if err != nil {
		return nil, fmt.Errorf("start the broker: %w", err)
	}
	if b.registrar.copyWaits {
		env.Log.Warn(copyWaits)
	}
	system := env.Tree.System()
	lives := new(int)
	life, done := context.WithCancel(context.Background())
	b.done = done
	props := env.Tree.Props("broker", supervise.Default, func() actor.Actor {
		return &Actor{lives: lives, again: func() { b.goFor("broker", func() { b.rebuild(life) }) }}
	})
	pid, err := system.Root.WithGuardian(env.Tree.Guardian()).SpawnNamed(props, "broker")
	if err != nil {
		return nil, fmt.Errorf("start the broker: %w", err)
	}
	b.under = spawner{system, pid}
	b.starting.Lock()
	err = b.startParts(ctx)
	b.starting.Unlock()
	if err == nil {
		err = b.watchdog.start()
	}
	if err != nil {
		b.Stop() // what has been started reads the store
		return nil, err
	}
	return b, nil
}

// startParts starts all that runs under the broker. Its caller holds b.starting.
func (b *Broker) startParts(ctx context.Context) error {
	if err := b.startPeer(); err != nil {
		return err
	}
	b.identify()
	if b.env.Peers != nil && b.unwatch == nil {
		b.unwatch = b.env.Peers(b.leaders.peer)
	}
	founders, err := b.registrar.foundersOf(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, startMax)
	defer cancel()
	if err := b.startMetadata(ctx, founders); err != nil {
		return err
	}
	b.registrar.renew()
	if err := b.registrar.start(b.nodeEnv); err != nil {
		return err
	}
	if b.env.Exchange == nil {
		if err := b.AwaitCluster(ctx); err != nil {
			return err
		}
	}
	if err := b.coordination.startShare(); err != nil {
		return err
	}
	b.progress.reached(-1) // nothing runs yet
	for _, l := range []*loop{b.leaders.loop, b.reassignment.loop, b.scaler.loop, b.placement.loop, b.heldLogs.loop, b.disks.loop, b.gapSkipper.loop} {
		if err := l.start(b.nodeEnv); err != nil {
			return err
		}
	}
	return nil
}

// startMetadata starts the partition of the metadata and the controller on it.
func (b *Broker) startMetadata(ctx context.Context, founders []int32) error {
	config := partition.Defaults()
	config.Retention.Bytes, config.Retention.Age = -1, partition.Unlimited // snapshots cut it
	config.MaxMessageBytes = changeMax
	// A producer's id that is given out twice, as the power went in between, loses
	// records silently.
	config.Flush = persistence.Always
	// Who has joined a cluster that began with this node has lost what it knew then, and
	// would take itself for the only one again.
	known, err := b.registrar.remembered()
	if err != nil {
		return err
	}
	lost := b.env.Exchange != nil && (len(known) > 0 || b.couldFoundAgain(founders)) && slices.Contains(founders, b.env.Settings.Node) && b.anew()
	if err := b.recovery.recreateMetadataLog(founders); err != nil {
		return err
	}
	stale := b.registrar.stale.Load()
	metadata, err := partition.Start(b.under, partition.Env{
		Store: b.env.Store, Tree: b.env.Tree, Log: b.env.Log, Node: uint64(b.env.Settings.Node),
		ID: metadataID, TopicID: metadataTopicID, Config: config,
		Founders: raftIDs(founders), Exchange: b.env.Exchange, Leads: b.leaders.leads, ISRChanged: b.leaders.touch, Unclean: lost || stale,
		Priority: persistence.PriorityCritical, ElectedUnclean: b.registrar.branch.electedUnclean,
	})
	if err != nil {
		return err
	}
	if err := metadata.AwaitStart(ctx); err != nil {
		return err
	}
	status := metadata.Status()
	b.decidedAlone = !stale && !status.Unclean && len(status.Learners) == 0 && slices.Equal(status.Voters, raftIDs([]int32{b.env.Settings.Node}))
	if stale {
		b.Controller().Forget()
	}
	settings := b.env.Settings.Settings
	settings.Founders = founders // those who join later are told of them
	settings.HasTier, settings.BrokerConfigs = b.env.Tier != nil, b.env.Settings.Configs
	settings.Branch = b.registrar.branch.next
	control, err := controller.Spawn(b.under, controller.Env{
		Tree: b.env.Tree, Log: b.env.Log, Metadata: metadataLog{metadata, b.env.Settings.Node, &b.gate}, Node: b.env.Settings.Node, Settings: settings,
		Store: b.env.StoreID, Incarnation: b.env.Incarnation, Sequence: b.env.Sequence, Before: b.Controller(),
		DiskFull: b.disks.isFull, DiskUsage: b.disks.usage,
		HasLeader: func(topic string, index int32) bool {
			_, _, ok := b.Leader(partition.ID{Topic: topic, Index: index})
			return ok
		},
	})
	if err != nil {
		return err
	}
	b.metadata.Store(&metadata)
	b.control.Store(&control)
	return nil
}

// raftIDs are nodes as partitions know them.
func raftIDs(nodes []int32) (ids []uint64) {
	for _, n := range nodes {
		ids = append(ids, uint64(n))
	}
	return ids
}

// FullDisk is the disk of a node of the cluster, if it is known to be full.
func (b *Broker) FullDisk(node int32) (disk persistence.DiskStatus, full bool) {
	return b.disks.fullDisk(node)
}

// CompactionStats counts the compaction of the partitions on this node.
func (b *Broker) CompactionStats() logcleaner.Stats { return b.placement.cleaners.Stats() }

// ThrottledBytes counts what this node has sent to each other one under a replication throttle.
func (b *Broker) ThrottledBytes() map[int32]int64 { return b.throttle.SentBytes() }

// rebuild starts everything anew after the supervisor itself has failed, unless the
// broker's life has ended.
func (b *Broker) rebuild(life context.Context) {
	b.starting.Lock()
	defer b.starting.Unlock()
	if life.Err() != nil {
		return
	}
	b.stopFollowing()
	b.registrar.lives = 0
	b.topics.Store(&map[string]*running{})
	b.coordination.groups.forget()
	b.coordination.txns.forget()
	if err := b.startParts(life); err != nil && life.Err() == nil {
		b.env.Log.Error("cannot restart the broker; restart the node", "err", err)
	}
}

// stopFollowing ends the goroutines of the broker. What runs runs on.
func (b *Broker) stopFollowing() {
	for _, l := range []*loop{b.gapSkipper.loop, b.disks.loop, b.placement.loop, b.heldLogs.loop, b.reassignment.loop, b.scaler.loop, b.registrar.loop, b.leaders.loop} {
		l.stop()
	}
}

// stopMax bounds how long the parts may take to end.
const stopMax = 30 * time.Second

// Stop ends the partitions and coordinators, and returns when they have ended:
// the store may be closed then.
func (b *Broker) Stop() {
	b.done()
	b.starting.Lock()
	defer b.starting.Unlock()
	if b.unwatch != nil {
		b.unwatch()
	}
	b.stopFollowing()
	ctx, cancel := context.WithTimeout(context.Background(), stopMax)
	defer cancel()
	err := b.watchdog.stop(ctx)
	b.under.system.Root.Stop(b.under.broker)
	if err = errors.Join(err, b.env.Tree.AwaitGone(ctx, b.under.broker.Id)); err != nil {
		b.env.Log.Error("timed out waiting for the broker to stop", "err", err)
	}
	b.gate.close()
}

// SpawnProducer starts the producer actor of one client below the broker. It
// blocks while the broker's own actor waits to be restarted.
func (b *Broker) SpawnProducer(spec producer.Spec) (producer.Ref, error) {
	return producer.Spawn(b.under, b.env.Tree, producer.Env{Partition: b.Partition, Add: b.AddToTxn}, spec)
}

// SpawnConsumer is SpawnProducer for a client that fetches.
func (b *Broker) SpawnConsumer(spec consumer.Spec) (consumer.Ref, error) {
	return consumer.Spawn(b.under, b.env.Tree, consumer.Env{Share: b.Share, TopicName: b.topicName}, spec)
}

// RepairLog has damage in the store's log called name repaired, if that is a partition's.
//
// Deprecated: a partition learns of damage from its log, whoever has read it.
func (b *Broker) RepairLog(name string, err error) {
	b.replicas(func(r partition.Ref) {
		if partition.LogName(r.TopicID(), r.ID().Index) == name {
			r.ReportDamage(err)
		}
	})
}

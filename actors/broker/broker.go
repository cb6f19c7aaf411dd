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
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/broker/internal/throttle"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/group"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/actors/share"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/actors/txn"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/membudget"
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
}

// Env is what a broker gets from its node.
type Env struct {
	Store    *persistence.Store
	Tree     *supervise.Tree
	Log      *slog.Logger
	Settings Settings
	// Memory bounds the state of producers, groups and transactions; zero: nothing does.
	Memory membudget.State

	// What follows is for a node of a cluster.

	// Exchange carries what replicas say to each other; nil: the node is alone.
	Exchange *replica.Exchange
	// Peers has fn told of each other node that can be reached, and from then on
	// of each that comes or goes. fn may still run when stop returns.
	Peers func(fn func(node int32, up bool)) (stop func())
	// Founders are the nodes that the cluster begins with. Without any, and with an
	// Exchange, the node joins a cluster that is there: whoever can be reached is
	// asked.
	Founders []int32
	// Others: the node is told where other nodes are. The only founder asks them first
	// whether the cluster has begun.
	Others bool
	// Unled is told whether nobody leads the metadata, as far as those know whom the node
	// asks to be taken in. nil: nobody is told.
	Unled func(bool)
	// Name of the node, StoreID of its directory, Incarnation of its process and
	// the Sequence that its store has reached; see controller.Broker.
	Name        string
	StoreID     string
	Incarnation uint64
	Sequence    func() uint64 // nil: it is not told
}

// Broker starts the parts of a node's broker and stops them. Its methods are
// for all goroutines; those with a context block.
type Broker struct {
	env      Env
	under    spawner
	control  atomic.Pointer[controller.Ref]
	metadata atomic.Pointer[partition.Ref]

	// topics are the partitions that run, by topic; never changed in place.
	topics atomic.Pointer[map[string]*running]

	follow follower
	groups coordinators[group.Ref]
	share  atomic.Pointer[share.Ref]
	txns   coordinators[txn.Ref]

	leaders   leaders
	shepherd  *loop
	scaler    *loop
	registrar registrar
	disks     diskMonitor
	throttle  *throttle.Throttle
	watchdog  watchdog
	news      broadcast // of whatever AwaitTopics waits for

	starting sync.Mutex         // held while the parts are started, and stopped
	done     context.CancelFunc // nothing is started any more
	// decidedAlone: when the metadata was started nobody else had a say in it.
	decidedAlone bool
	restored     persistence.Restored // the last restore of the store, if any
	repaired     atomic.Bool          // logs may be missing; see persistence.RepairedKey
	copyWaits    bool                 // see guardCopiedMetadata
	held         heldLogs

	// Of messages to other nodes and from them.
	unwatch func()
	gate    gate
	run     uint64 // of this broker, from start to end
	sending sync.Mutex
	sent    uint64
	orders  orders
}

// running is a topic with its partitions on this node.
type running struct {
	topic *controller.Topic
	refs  []partition.Ref // by index; the zero Ref where it runs elsewhere
	whole bool            // all that belong here have been started
	// configs are those that the partitions go by.
	configs map[string]string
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
	b := &Broker{env: env, run: rand.Uint64(), restored: restored}
	b.repaired.Store(repaired)
	b.topics.Store(&map[string]*running{})
	b.registrar.loop = newLoop("registration", b.keepRegistered)
	b.follow.loop = newLoop("metadata-reconciler", b.reconcile)
	b.shepherd = newLoop("reassignment", b.reassign)
	b.scaler = newLoop("scaler", b.scale)
	b.leaders.loop = newLoop("leader-updates", b.leaders.announce)
	b.disks.loop = newLoop("disk-monitor", b.disks.monitor)
	if err = b.held.prepare(b); err == nil {
		b.copyWaits, err = b.guardCopiedMetadata()
	}
	if err != nil {
		return nil, fmt.Errorf("start the broker: %w", err)
	}
	if b.copyWaits {
		env.Log.Warn(copyWaits)
	}
	b.leaders.prepare(b)
	b.disks.prepare(b)
	b.throttle = throttle.New(throttle.Env{Node: b.Node(), Configs: env.Settings.Configs, Image: b.image, Leadership: b.Leadership})
	b.watchdog.prepare(b)
	b.groups.prepare(b, groupTopic, env.Settings.OffsetsPartitions, offsetsConfigs, b.startGroups)
	b.txns.prepare(b, txn.Topic, env.Settings.TransactionsPartitions, transactionsConfigs, b.startTxns)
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
		b.unwatch = b.env.Peers(b.peer)
	}
	founders, err := b.foundersOf(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, startMax)
	defer cancel()
	if err := b.startMetadata(ctx, founders); err != nil {
		return err
	}
	b.registrar.renew()
	if err := b.registrar.start(b); err != nil {
		return err
	}
	if b.env.Exchange == nil {
		if err := b.AwaitCluster(ctx); err != nil {
			return err
		}
	}
	if err := b.startShare(); err != nil {
		return err
	}
	b.follow.reached(-1) // nothing runs yet
	for _, l := range []*loop{b.leaders.loop, b.shepherd, b.scaler, b.follow.loop, b.held.loop, b.disks.loop} {
		if err := l.start(b); err != nil {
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
	known, err := b.remembered()
	if err != nil {
		return err
	}
	lost := b.env.Exchange != nil && len(known) > 0 && slices.Contains(founders, b.env.Settings.Node) && b.anew()
	if err := b.recreateMetadataLog(founders); err != nil {
		return err
	}
	stale := b.registrar.stale.Load()
	metadata, err := partition.Start(b.under, partition.Env{
		Store: b.env.Store, Tree: b.env.Tree, Log: b.env.Log, Node: uint64(b.env.Settings.Node),
		ID: metadataID, TopicID: metadataTopicID, Config: config,
		Founders: raftIDs(founders), Exchange: b.env.Exchange, Leads: b.leaders.leads, ISRChanged: b.leaders.touch, Unclean: lost || stale,
		Priority: persistence.PriorityCritical,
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
	settings.MinProducerID = int64(b.restored.Incarnation)
	control, err := controller.Spawn(b.under, controller.Env{
		Tree: b.env.Tree, Log: b.env.Log, Metadata: metadataLog{metadata, b.env.Settings.Node, &b.gate}, Node: b.env.Settings.Node, Settings: settings,
		Store: b.env.StoreID, Incarnation: b.env.Incarnation, Sequence: b.env.Sequence, Before: b.Controller(),
		DiskFull: b.disks.isFull, DiskUsage: b.disks.usage,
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

// Register tells the cluster how clients reach this node, and returns when it
// knows. Where ctx ends before that, the broker goes on trying.
func (b *Broker) Register(ctx context.Context, host string, port int32) error {
	return b.RegisterListeners(ctx, host, port, "")
}

// RegisterListeners is Register with further listeners; see controller.Broker.
func (b *Broker) RegisterListeners(ctx context.Context, host string, port int32, listeners string) error {
	b.registrar.place(host, port, listeners)
	return b.registrar.await(ctx)
}

// AwaitCluster returns when the cluster knows of this node, in this run of it.
func (b *Broker) AwaitCluster(ctx context.Context) error { return b.registrar.await(ctx) }

// Node is the number of this node.
func (b *Broker) Node() int32 { return b.env.Settings.Node }

// Settings are what the broker was started with.
func (b *Broker) Settings() Settings { return b.env.Settings }

// FreeBytes is what the volume of the node's directory has left; 0 where that is
// not known.
func (b *Broker) FreeBytes() int64 {
	figures, err := b.env.Store.Figures()
	if err != nil {
		return 0
	}
	return figures.Free
}

// ThrottledBytes counts what this node has sent to each other one under a replication throttle.
func (b *Broker) ThrottledBytes() map[int32]int64 { return b.throttle.SentBytes() }

// image is the metadata as it is known here now; nothing before there is any.
func (b *Broker) image() *controller.Image {
	if c := b.control.Load(); c != nil {
		return c.Image()
	}
	return new(controller.Image)
}

// Controller is who changes the metadata.
func (b *Broker) Controller() controller.Ref {
	if c := b.control.Load(); c != nil {
		return *c
	}
	return controller.Ref{}
}

// Partition finds the replica of a partition on this node, which may lead it or
// follow. That of an earlier topic of this name is none: it is about to be deleted. It
// takes no lock.
func (b *Broker) Partition(id partition.ID) (partition.Ref, error) {
	t, ok := (*b.topics.Load())[id.Topic]
	if !ok || id.Index < 0 || int(id.Index) >= len(t.refs) || t.refs[id.Index] == (partition.Ref{}) {
		return partition.Ref{}, ErrUnknownPartition
	}
	if now, ok := b.image().Topic(id.Topic); ok && now.ID != t.topic.ID {
		return partition.Ref{}, ErrUnknownPartition
	}
	return t.refs[id.Index], nil
}

// Partitions calls fn for every partition that runs on this node.
func (b *Broker) Partitions(fn func(partition.Ref)) {
	for _, t := range *b.topics.Load() {
		for _, r := range t.refs {
			if r != (partition.Ref{}) {
				fn(r)
			}
		}
	}
}

// replicas is Partitions with that of the metadata.
func (b *Broker) replicas(fn func(partition.Ref)) {
	if r := b.metadata.Load(); r != nil {
		fn(*r)
	}
	b.Partitions(fn)
}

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
	b.groups.forget()
	b.txns.forget()
	if err := b.startParts(life); err != nil && life.Err() == nil {
		b.env.Log.Error("cannot restart the broker; restart the node", "err", err)
	}
}

// stopFollowing ends the goroutines of the broker. What runs runs on.
func (b *Broker) stopFollowing() {
	b.disks.stop()
	b.follow.stop()
	b.held.stop()
	b.shepherd.stop()
	b.scaler.stop()
	b.registrar.stop()
	b.leaders.stop()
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

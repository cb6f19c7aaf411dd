// Package broker is what a node runs of topics: the controller, the partitions
// that the metadata puts on this node, and the coordinators of groups and
// transactions. Nobody orders it to start a partition: it follows the metadata,
// and makes itself look like it.
//
// Its names are exported for sluice's other folders. Only those in docs/reference/go-names.txt are promised.
package broker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/sluicehq/sluice/actors/consumer"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/group"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/producer"
	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/membudget"
	"github.com/sluicehq/sluice/internal/tierstore"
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
	// Zero asks for broker id 0; see controller.Broker.
	Zero bool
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
	// Dir is the store's directory, which gets a second copy of the metadata; "": there is none.
	Dir string
	// Memory bounds the state of producers, groups and transactions, and compaction; zero: nothing does.
	Memory membudget.State
	// Tier reads tiered records; nil: the node has no store.
	Tier *tierstore.Tier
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
	// Refused is told after each attempt to join or register why the controller refused it, or nil
	// if it did not. It may be nil.
	Refused func(error)
	// Name of the node, StoreID of its directory, Incarnation of its process and
	// the Sequence that its store has reached; see controller.Broker.
	Name        string
	StoreID     string
	Incarnation uint64
	Sequence    func() uint64 // nil: it is not told
	// EarlierRuns are the incarnations of the last processes which used the store, the oldest first; none: unknown.
	// Those before a restore are replaced by its time.
	EarlierRuns []uint64
	// Admitted reports that the cluster is fenced by now if it is behind its tier; nil: it has none.
	Admitted func() bool
}

// Broker holds the parts of a node's broker, and does not change after Start. A caller that
// needs one or two takes those. Their exported methods are for all goroutines; those with a context block.
type Broker struct {
	Catalog      *Catalog
	Leaders      *Leaders
	Progress     *Progress
	Coordination *Coordination
	LagReader    *LagReader
	DeletedLogs  *DeletedLogs
	LogDirs      *LogDirs
	Registrar    *Registrar
	Appender     *Appender
	Watchdog     *Watchdog
	Balancer     *Balancer
	Handover     *Handover
	HeldLogs     *HeldLogs
	Disks        *DiskMonitor
	Placement    *Placement

	env          *nodeEnv
	lifecycle    *lifecycle
	reassignment *reassignment
}

// Stop ends the partitions and coordinators, and returns when they have ended:
// the store may be closed then.
func (b *Broker) Stop() { b.lifecycle.stop() }

// metadataID is the partition that holds the metadata. Its topic's id is Kafka's.
var (
	metadataID      = partition.ID{Topic: "__cluster_metadata"}
	metadataTopicID = controller.TopicID{15: 1}
	metadataLogName = partition.LogName(metadataTopicID, 0)
)

// MainDiskLogs is the value for persistence.Options: the metadata must outlast any data disk.
func MainDiskLogs() []string { return []string{metadataLogName} }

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
	b.Placement.recovery.repaired.Store(repaired)
	if err = errors.Join(b.HeldLogs.setState(0, unmarkedCopyState(restored)), b.Registrar.branch.load(env.Store)); err == nil {
		b.Registrar.copyWaits, err = b.env.guardCopiedMetadata()
	}
	if err == nil {
		b.lifecycle.unmet, err = loadUnmet(b.env, restored)
	}
	if err != nil {
		return nil, fmt.Errorf("start the broker: %w", err)
	}
	if b.Registrar.copyWaits {
		env.Log.Warn(copyWaits)
	}
	if err := b.lifecycle.start(ctx); err != nil {
		return nil, err
	}
	return b, nil
}

// SpawnProducer starts the producer actor of one client below the broker. It
// blocks while the broker's own actor waits to be restarted.
func (b *Broker) SpawnProducer(spec producer.Spec) (producer.Ref, error) {
	return producer.Spawn(b.env.under, b.env.Tree, producer.Env{Partition: b.Catalog.Partition, Add: b.Coordination.AddToTxn}, spec)
}

// SpawnConsumer is SpawnProducer for a client that fetches.
func (b *Broker) SpawnConsumer(spec consumer.Spec) (consumer.Ref, error) {
	return consumer.Spawn(b.env.under, b.env.Tree, consumer.Env{Share: b.Coordination.Share, TopicName: b.Catalog.topicName}, spec)
}

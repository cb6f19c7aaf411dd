package broker

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/persistence"
)

// lifecycle starts the parts of a broker, starts them again after its actor has failed, and stops them.
// Once done is called, nothing is started any more.
type lifecycle struct {
	env                   *nodeEnv
	catalog               *Catalog
	leaders               *Leaders
	progress              *Progress
	coordination          *Coordination
	registrar             *Registrar
	recovery              *recovery
	unmet                 *unmetPeers
	disks                 *DiskMonitor
	watchdog              *supervise.Service
	peer                  Peer
	startOrder, stopOrder []*loop // the registrar's loop starts before the others

	done context.CancelFunc
	gate gate

	starting sync.Mutex // held while the broker's children are started or stopped; guards the rest
	// decidedAlone: when the metadata was started nobody else had a say in it.
	decidedAlone bool
	unwatch      func() // ends Env.Peers
}

// changeMax bounds one batch of the metadata in bytes: many topics at once, or
// the text of a topology.
const changeMax = 64 << 20

// startMax is how long the metadata may take to be read.
const startMax = time.Minute

// start spawns the broker's actor and all its children. If it fails, none is left running.
func (lc *lifecycle) start(ctx context.Context) error {
	system := lc.env.Tree.System()
	incarnations := new(int)
	alive, done := context.WithCancel(context.Background())
	lc.done = done
	props := lc.env.Tree.Props("broker", supervise.Default, func() actor.Actor {
		return &Actor{lives: incarnations, again: func() { lc.env.goFor("broker", func() { lc.rebuild(alive) }) }}
	})
	pid, err := system.Root.WithGuardian(lc.env.Tree.Guardian()).SpawnNamed(props, "broker")
	if err != nil {
		return fmt.Errorf("start the broker: %w", err)
	}
	lc.env.under = spawner{system, pid}
	lc.starting.Lock()
	err = lc.startChildren(ctx)
	lc.starting.Unlock()
	if err == nil {
		err = lc.watchdog.Start(lc.env.Tree, nil)
	}
	if err != nil {
		lc.stop() // what has been started reads the store
	}
	return err
}

// startChildren starts all that runs under the broker. Its caller holds lc.starting.
func (lc *lifecycle) startChildren(ctx context.Context) error {
	props := lc.env.Tree.Props("peer", supervise.Default, func() actor.Actor { return &lc.peer })
	if _, err := lc.env.under.SpawnNamed(props, "peer"); err != nil {
		return fmt.Errorf("start broker/peer: %w", err)
	}
	lc.identify()
	if lc.env.Peers != nil && lc.unwatch == nil {
		lc.unwatch = lc.env.Peers(lc.leaders.peer)
	}
	bootstrapVoters, err := lc.registrar.foundersOf(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, startMax)
	defer cancel()
	if err := lc.startMetadata(ctx, bootstrapVoters); err != nil {
		return err
	}
	lc.registrar.renew()
	if err := lc.registrar.loop.start(lc.env); err != nil {
		return err
	}
	if lc.env.Exchange == nil {
		if err := lc.registrar.AwaitCluster(ctx); err != nil {
			return err
		}
	}
	if err := lc.coordination.startShare(); err != nil {
		return err
	}
	lc.progress.reached(-1) // nothing runs yet
	for _, l := range lc.startOrder {
		if err := l.start(lc.env); err != nil {
			return err
		}
	}
	return nil
}

// startMetadata starts the partition of the metadata and the controller on it.
func (lc *lifecycle) startMetadata(ctx context.Context, bootstrapVoters []int32) error {
	config := partition.Defaults()
	config.Retention.Bytes, config.Retention.Age = -1, partition.Unlimited // snapshots trim it
	config.MaxMessageBytes = changeMax
	// A producer's id that is given out twice, as the power went in between, loses
	// records silently.
	config.Flush = persistence.Always
	// Who has joined a cluster that began with this node has lost what it knew then, and
	// would take itself for the only one again.
	known, err := lc.registrar.remembered()
	if err != nil {
		return err
	}
	lost := lc.env.Exchange != nil && (len(known) > 0 || lc.env.couldFoundAgain(bootstrapVoters)) && slices.Contains(bootstrapVoters, lc.env.Settings.Node) && lc.env.anew()
	if err := lc.recovery.recreateMetadataLog(bootstrapVoters); err != nil {
		return err
	}
	stale := lc.registrar.stale.Load()
	metadata, err := partition.Start(lc.env.under, partition.Env{
		Store: lc.env.Store, Tree: lc.env.Tree, Log: lc.env.Log, Node: uint64(lc.env.Settings.Node),
		ID: metadataID, TopicID: metadataTopicID, Config: config,
		Founders: numbers[uint64](bootstrapVoters), Exchange: lc.env.Exchange, Leads: lc.leaders.leads, ISRChanged: lc.leaders.touch, Unclean: lost || stale,
		Priority: persistence.PriorityCritical, ElectedUnclean: lc.registrar.branch.electedUnclean,
	})
	if err != nil {
		return err
	}
	if err := metadata.AwaitStart(ctx); err != nil {
		return err
	}
	status := metadata.Status()
	lc.decidedAlone = !stale && !status.Unclean && len(status.Learners) == 0 && slices.Equal(status.Voters, []uint64{uint64(lc.env.Settings.Node)})
	if lc.decidedAlone {
		if err := lc.recovery.rebuildMetadata(ctx, metadata); err != nil {
			return err
		}
	}
	if stale {
		lc.catalog.Controller().Forget()
	}
	settings := lc.env.Settings.Settings
	settings.Founders = bootstrapVoters // those who join later are told of them
	settings.HasTier, settings.BrokerConfigs = lc.env.Tier != nil, lc.env.Settings.Configs
	settings.Branch = lc.registrar.branch.next
	control, err := controller.Spawn(lc.env.under, controller.Env{
		Tree: lc.env.Tree, Log: lc.env.Log, Metadata: metadataLog{metadata, lc.env.Settings.Node, &lc.gate}, Node: lc.env.Settings.Node, Settings: settings,
		Store: lc.env.StoreID, Incarnation: lc.env.Incarnation, Sequence: lc.env.Sequence, Before: lc.catalog.Controller(),
		DiskFull: lc.disks.isFull, DiskUsage: lc.disks.usage,
		HasLeader: func(topic string, index int32) bool {
			_, _, ok := lc.leaders.Leader(partition.ID{Topic: topic, Index: index})
			return ok
		},
	})
	if err != nil {
		return err
	}
	lc.catalog.metadata.Store(&metadata)
	lc.catalog.control.Store(&control)
	return nil
}

// rebuild restarts all components after the supervisor itself has failed, unless the
// broker has been stopped.
func (lc *lifecycle) rebuild(alive context.Context) {
	lc.starting.Lock()
	defer lc.starting.Unlock()
	if alive.Err() != nil {
		return
	}
	lc.stopFollowing()
	lc.registrar.lives = 0
	lc.catalog.topics.Store(&map[string]*running{})
	lc.coordination.groups.forget()
	lc.coordination.txns.forget()
	if err := lc.startChildren(alive); err != nil && alive.Err() == nil {
		lc.env.Log.Error("cannot restart the broker; restart the node", "err", err)
	}
}

// stopFollowing ends the goroutines of the broker. What runs runs on.
func (lc *lifecycle) stopFollowing() {
	for _, l := range lc.stopOrder {
		l.stop()
	}
}

// stopMax bounds how long the broker's children may take to end.
const stopMax = 30 * time.Second

func (lc *lifecycle) stop() {
	lc.done()
	lc.starting.Lock()
	defer lc.starting.Unlock()
	if lc.unwatch != nil {
		lc.unwatch()
	}
	lc.stopFollowing()
	ctx, cancel := context.WithTimeout(context.Background(), stopMax)
	defer cancel()
	lc.watchdog.Stop()
	lc.env.under.system.Root.Stop(lc.env.under.broker)
	if err := lc.env.Tree.AwaitGone(ctx, lc.env.under.broker.Id); err != nil {
		lc.env.Log.Error("timed out waiting for the broker to stop", "err", err)
	}
	lc.gate.close()
}

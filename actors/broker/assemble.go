package broker

import (
	"math/rand/v2"
	"slices"

	"github.com/sluicehq/sluice/actors/broker/internal/throttle"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/actors/txn"
	"github.com/sluicehq/sluice/internal/topic/logcleaner"
	"github.com/sluicehq/sluice/persistence"
)

// assemble makes the components of a broker. Each holds only those that are made before it;
// the few that must reach a later one get its wake-up channel or one function.
func assemble(env Env, restored persistence.Restored) *Broker {
	e := &nodeEnv{Env: env}
	c := &Catalog{env: e}
	c.topics.Store(&map[string]*running{})
	l := &Leaders{env: e, catalog: c, run: rand.Uint64(), known: leaderTable{}, nodes: map[int32]*heard{}, announcer: newAnnouncer()}
	l.loop = newLoop("leader-updates", l.announce)

	reg := &Registrar{env: e, catalog: c, leaders: l, endpoints: env.Endpoints, superseded: supersession{env: e}}
	reg.loop = newLoop("registration", reg.keepRegistered)
	held := &HeldLogs{env: e, catalog: c, leaders: l, logs: map[place]heldLog{}, takeovers: map[place][]int32{}}
	held.loop = newLoop("salvage", held.salvage)

	co := &Coordination{env: e, catalog: c, leaders: l, minProducerID: unmarkedMinProducerID(restored)}
	co.appender, co.progress = &Appender{env: e, catalog: c, leaders: l}, &Progress{catalog: c, leaders: l}
	co.groups.prepare(l, groupTopic, env.Settings.OffsetsPartitions, co.startGroups)
	co.txns.prepare(l, txn.Topic, env.Settings.TransactionsPartitions, co.startTxns)
	sc := &scaler{env: e, catalog: c, coordination: co, lagReader: &LagReader{e, c, l, co}}
	sc.loop = newLoop("scaler", sc.scale)
	skipper := &gapSkipper{env: e, catalog: c, lagReader: sc.lagReader}
	skipper.loop = newLoop("gap-skipper", skipper.run)

	offsets := &offsetRecorder{env: e, catalog: c, registrar: reg}
	offsets.loop = newLoop("offset-recorder", offsets.run)

	disks := &DiskMonitor{env: e, catalog: c, leaders: l, reports: map[int32]receivedReport{}}
	disks.loop = newLoop("disk-monitor", disks.monitor)
	disks.peers.Store(new([]uint64))
	w := &Watchdog{env: e, catalog: c, leaders: l, disks: disks, groups: co, offsets: offsets, probations: map[partition.ID]*probation{}, reports: map[int32]heardHealth{}}
	w.isolation, l.offline = newIsolation(l), w.offline
	bal := &Balancer{e, c, l, disks, w}
	re := &reassignment{env: e, catalog: c, leaders: l, disks: disks, balancer: bal}
	re.loop = newLoop("reassignment", re.reassign)

	dirs := &LogDirs{env: e, catalog: c, preferred: map[partition.ID]string{}}
	dirs.loop = newLoop("log-dirs", dirs.run)

	pl := &Placement{
		env: e, catalog: c, registrar: reg, heldLogs: held, coordination: co, progress: co.progress, leaders: l, disks: disks,
		logDirs:    dirs,
		offsets:    offsets,
		copier:     &metadataCopier{env: e, wake: newBell()},
		recovery:   &recovery{env: e, restored: restored},
		deleted:    &DeletedLogs{store: env.Store, logs: map[string]DeletedLog{}},
		configSync: newConfigSync(co.progress.awaitConfigs),
		channels:   newChannelPositions(e, c, l, co),
		cleaners:   logcleaner.NewPool(c.liveConfig, env.Memory.Compaction),
		throttle:   throttle.New(throttle.Env{Node: e.Node(), Configs: env.Settings.Configs, Image: c.image, Leadership: l.Leadership}),
	}
	pl.loop = newLoop("metadata-reconciler", pl.reconcile)

	l.wakes = []bell{re.loop.wake, sc.loop.wake, skipper.loop.wake}
	reg.placementWake, held.placementWake = pl.loop.wake, pl.loop.wake
	disks.reassignWake, disks.transferController = re.loop.wake, bal.transferController
	b := &Broker{
		Catalog: c, Leaders: l, Progress: co.progress, Coordination: co, LagReader: sc.lagReader, DeletedLogs: pl.deleted, LogDirs: dirs,
		env: e, Registrar: reg, Appender: co.appender, Watchdog: w, Balancer: bal, Handover: &Handover{e, c, l, bal, re.loop.wake},
		HeldLogs: held, Disks: disks, Placement: pl, reassignment: re,
	}
	b.lifecycle = &lifecycle{
		env: e, catalog: c, leaders: l, progress: co.progress, coordination: co, registrar: reg,
		recovery: pl.recovery, disks: disks, watchdog: supervise.NewService(watchdogPath, w.run), peer: Peer{b},
		startOrder: []*loop{l.loop, re.loop, sc.loop, pl.loop, held.loop, disks.loop, skipper.loop, dirs.loop, offsets.loop},
		stopOrder:  []*loop{offsets.loop, dirs.loop, skipper.loop, disks.loop, pl.loop, held.loop, re.loop, sc.loop, reg.loop, l.loop},
	}
	return b
}

// nodeEnv is what every component of the broker has: its node's Env, and the actor to run under.
// It does not change once they have started.
type nodeEnv struct {
	Env
	under spawner
}

// Node is the number of this node.
func (e *nodeEnv) Node() int32 { return e.Settings.Node }

// logs are the names of all logs in the store.
func (e *nodeEnv) logs() map[string]bool {
	names := map[string]bool{}
	for _, name := range e.Store.Logs() {
		names[name] = true
	}
	return names
}

// belongs says whether this node has a replica of p, or is about to.
func (e *nodeEnv) belongs(p *controller.Partition) bool {
	return slices.Contains(p.Nodes(), e.Settings.Node)
}

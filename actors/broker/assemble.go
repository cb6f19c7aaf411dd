package broker

import (
	"math/rand/v2"

	"github.com/sluicehq/sluice/actors/broker/internal/throttle"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/service"
	"github.com/sluicehq/sluice/actors/txn"
	"github.com/sluicehq/sluice/internal/logcleaner"
	"github.com/sluicehq/sluice/persistence"
)

// assemble makes the parts of a broker. Each holds only parts that are made before it;
// the few that must reach a later one get its bell or one function.
func assemble(env Env, restored persistence.Restored) *Broker {
	c := &catalog{nodeEnv: &nodeEnv{env: env}}
	c.topics.Store(&map[string]*running{})
	l := &leaders{catalog: c, run: rand.Uint64(), known: map[place]leading{}, nodes: map[int32]*heard{}, told: map[place]Lead{}}
	l.loop = newLoop("leader-updates", l.announce)

	reg := &registrar{catalog: c, leaders: l, endpoints: env.Endpoints}
	reg.loop = newLoop("registration", reg.keepRegistered)
	held := &heldLogs{catalog: c, leaders: l, logs: map[place]heldLog{}, takeovers: map[place][]int32{}}
	held.loop = newLoop("salvage", held.salvage)

	co := &coordination{catalog: c, leaders: l, minProducerID: int64(restored.Incarnation)}
	co.appender, co.progress = &appender{catalog: c, leaders: l}, &progress{catalog: c, leaders: l}
	co.groups.prepare(l, groupTopic, env.Settings.OffsetsPartitions, co.startGroups)
	co.txns.prepare(l, txn.Topic, env.Settings.TransactionsPartitions, co.startTxns)
	sc := &scaler{catalog: c, coordination: co, lagReader: &lagReader{c, l, co}}
	sc.loop = newLoop("scaler", sc.scale)
	skipper := &gapSkipper{lagReader: sc.lagReader}
	skipper.loop = newLoop("gap-skipper", skipper.run)

	disks := &diskMonitor{catalog: c, leaders: l, reports: map[int32]receivedReport{}}
	disks.loop = newLoop("disk-monitor", disks.monitor)
	disks.peers.Store(new([]uint64))
	w := &watchdog{catalog: c, leaders: l, disks: disks, probations: map[partition.ID]*probation{}, reports: map[int32]heardHealth{}}
	w.isolation = newIsolation(l)
	w.service = service.New(watchdogPath, w.run)
	bal := &balancer{c, l, disks, w}
	re := &reassignment{catalog: c, leaders: l, disks: disks, balancer: bal}
	re.loop = newLoop("reassignment", re.reassign)

	pl := &placement{
		catalog: c, registrar: reg, heldLogs: held, coordination: co, progress: co.progress, leaders: l, disks: disks,
		recovery:   &recovery{nodeEnv: c.nodeEnv, restored: restored},
		configSync: newConfigSync(co.progress.awaitConfigs),
		cleaners:   logcleaner.NewPool(c.liveConfig, env.Memory.Compaction),
		throttle:   throttle.New(throttle.Env{Node: c.Node(), Configs: env.Settings.Configs, Image: c.image, Leadership: l.Leadership}),
	}
	pl.loop = newLoop("metadata-reconciler", pl.reconcile)

	l.wakes = []bell{re.wake, sc.wake, skipper.wake}
	reg.placementWake, held.placementWake = pl.wake, pl.wake
	disks.reassignWake, disks.transferController = re.wake, bal.transferController
	return &Broker{
		catalog: c, leaders: l, registrar: reg, progress: co.progress, appender: co.appender, coordination: co, lagReader: sc.lagReader,
		watchdog: w, balancer: bal, handover: &handover{c, l, bal, re.wake}, heldLogs: held,
		recovery: pl.recovery, disks: disks, throttle: pl.throttle, placement: pl, reassignment: re, scaler: sc, gapSkipper: skipper,
	}
}

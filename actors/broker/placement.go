package broker

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/broker/internal/throttle"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/actors/txn"
	"github.com/sluicehq/sluice/internal/ask"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/topic/logcleaner"
	"github.com/sluicehq/sluice/internal/topic/scaling"
)

// Placement makes the replicas and coordinators on this node those of the metadata. One
// goroutine does it, one image after another; images that come while it works are passed
// over for the newest. So it has no lock. It deletes a log only when no replica runs on it.
type Placement struct {
	loop         *loop
	env          *nodeEnv
	catalog      *Catalog
	registrar    *Registrar
	recovery     *recovery
	heldLogs     *HeldLogs
	coordination *Coordination
	progress     *Progress
	deleted      *DeletedLogs
	copier       *metadataCopier
	// These are handed to the partitions.
	leaders    *Leaders
	disks      *DiskMonitor
	logDirs    *LogDirs
	offsets    *offsetRecorder
	throttle   *throttle.Throttle
	cleaners   *logcleaner.Pool
	configSync *configSync
	channels   *channelPositions

	// The state of one incarnation.
	in     *supervise.Run
	last   *controller.Image // applied by the last full pass; nil before the first
	starts startPacer
}

// retryAfter is after what time a partition is tried again that did not start.
const retryAfter = time.Second

// reconcile is an incarnation of broker/metadata-reconciler.
func (pl *Placement) reconcile(in *supervise.Run) {
	pl.in, pl.last, pl.starts = in, nil, startPacer{}
	ctx := in.Ctx
	var newest atomic.Pointer[controller.Image]
	defer pl.catalog.Controller().Watch(func(i *controller.Image) {
		newest.Store(i)
		pl.copier.follow(i)
		pl.loop.nudge()
	})()
	in.Start(func() { pl.copier.run(ctx) })
	again := time.NewTimer(0) // the first look, also when nothing has changed
	defer again.Stop()
	first, started := true, time.Now()
	for {
		select {
		case <-pl.loop.wake:
		case <-again.C:
		case <-ctx.Done():
			return
		}
		if !pl.loop.proceed(ctx) {
			return
		}
		image := newest.Load()
		if wait := pl.holdBack(image, started); wait > 0 {
			again.Reset(wait)
			continue
		}
		current := pl.registrar.current(image)
		if current {
			pl.registrar.superseded.notice(image)
		}
		err := pl.recovery.adoptRestored(image)
		if err == nil && pl.recovery.repaired.Load() {
			if err = pl.recoverTopics(ctx, image); err == nil {
				err = pl.disableCleanup(ctx, pl.catalog.image())
			}
			image = pl.catalog.image()
		}
		pl.logDirs.configure()
		if err == nil {
			err = pl.recovery.recreatePartitionLogs(image)
		}
		if err == nil && current {
			pl.copier.begin()
			err = pl.heldLogs.reconcile(image)
		}
		if err == nil && pl.last == nil {
			err = pl.stopOrphans(ctx)
		}
		if err == nil {
			err = pl.become(ctx, image, first && current)
			first = first && !current
		}
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			pl.env.Log.Error("cannot apply metadata to local partitions; retrying", "err", err, "retry_in", retryAfter)
			again.Reset(retryAfter)
		}
		pl.progress.reached(image.Epoch)
		pl.leaders.led()
	}
}

// aloneAfter is how long a node waits for its cluster before it starts what needs
// nobody else.
const aloneAfter = 5 * time.Second

// holdBack says for how long nothing is to be started: the cluster may know
// better what this node has to do, and whether its store is an old copy. A node
// whose cluster does not answer starts the partitions that are on it alone, for reading.
func (pl *Placement) holdBack(image *controller.Image, since time.Time) time.Duration {
	if pl.registrar.current(image) {
		return 0
	}
	if me, known := image.Broker(pl.env.Settings.Node); !known || me.Store != pl.env.StoreID || pl.recovery.restored.Adopting || pl.recovery.repaired.Load() || pl.heldLogs.pending() {
		return aloneAfter // whose image is it?
	}
	return max(0, aloneAfter-time.Since(since))
}

// become starts, changes and stops partitions until they are those of image.
// sweep also deletes the logs of topics that were deleted while the node was
// down.
func (pl *Placement) become(ctx context.Context, image *controller.Image, sweep bool) error {
	old := *pl.catalog.topics.Load()
	next := make(map[string]*running, len(old))
	var failed error
	var gone, leaving []partition.Ref
	same := pl.last != nil && image.SameDefaults(pl.last)
	logs := sync.OnceValue(pl.env.logs)
	for _, t := range image.Topics() {
		was := old[t.Name]
		if was != nil && was.topic.ID != t.ID {
			gone = append(gone, was.refs...)
			was = nil
		}
		is, left, err := pl.topic(ctx, image, t, was, same, logs)
		leaving = append(leaving, left...)
		failed = cmp.Or(failed, err)
		next[t.Name] = is
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	for name, was := range old {
		if _, stays := next[name]; !stays {
			gone = append(gone, was.refs...)
		}
	}
	pl.catalog.topics.Store(&next)
	pl.last = image
	pl.progress.configured.Store(int64(image.Epoch))
	failed = cmp.Or(failed, pl.coordination.groups.follow(ctx, image), pl.coordination.txns.follow(ctx, image))
	failed = cmp.Or(failed, pl.end(ctx, gone), pl.leave(ctx, leaving))
	if len(gone)+len(leaving) > 0 || sweep {
		pl.leaders.forget(image)
		pl.catalog.pruneStats(image)
	}
	if sweep {
		pl.sweep(ctx, image)
	}
	return failed
}

// topic is t with its partitions on this node; those that run already go on, and
// left are those that do not belong here any more.
func (pl *Placement) topic(ctx context.Context, image *controller.Image, t *controller.Topic, was *running, sameDefaults bool, logs func() map[string]bool) (is *running, left []partition.Ref, err error) {
	mirror, _ := image.Object(linkapi.MirrorKind, t.ID.String())
	if restoring, ok := image.Object(controller.TierRestoringKind, t.ID.Hex()); ok {
		mirror = restoring // the tier is its source for now
	}
	if was != nil && was.topic == t && was.whole && sameDefaults && was.mirror == mirror.Version {
		return was, nil, nil
	}
	values := pl.env.configs(image, t)
	config, err := partition.ParseConfig(withRemovedEnds(values, image, t))
	if err != nil { // the controller has checked them
		return was, nil, fmt.Errorf("configs of topic %s: %w", t.Name, err)
	}
	asMirror(&config, mirror)
	config.AmbiguousProducerIDs = ambiguousProducerIDs(image, t, mirror)
	is = &running{topic: t, whole: true, mirror: mirror.Version, refs: make([]partition.Ref, len(t.Partitions)), configs: values, stats: pl.catalog.stats.Topic(t.ID)}
	if was != nil {
		copy(is.refs, was.refs)
		for n, r := range is.refs {
			// An interrupted pass may have left other configs than was has.
			if r != (partition.Ref{}) && (pl.last == nil || was.mirror != is.mirror || !maps.Equal(was.configs, values) || traitsOf(t, n) != traitsOf(was.topic, n)) {
				r.Configure(traitsOf(t, n).applied(config))
			}
		}
		if len(was.refs) > len(is.refs) {
			left = append(left, was.refs[len(is.refs):]...)
		}
	}
	for n := range is.refs {
		belongs := pl.env.belongs(&t.Partitions[n])
		switch runs := is.refs[n] != (partition.Ref{}); {
		case runs && !belongs:
			left = append(left, is.refs[n])
			is.refs[n] = partition.Ref{}
			continue
		case runs || !belongs:
			continue
		case pl.heldLogs.blocks(place{t.ID, int32(n)}, &t.Partitions[n], logs), !pl.registrar.informed(image) && !pl.catalog.alone(partition.ID{Topic: t.Name, Index: int32(n)}):
			is.whole = false // see holdBack
			continue
		}
		ref, startErr := pl.startPartition(image, t, int32(n), traitsOf(t, n).applied(config), logs)
		if startErr != nil {
			err, is.whole = startErr, false
			continue
		}
		is.refs[n] = ref
		pl.starts.after(ctx, ref, pl.env.Exchange)
	}
	return is, left, err
}

// partitionTraits are where the config of a partition differs from its topic's.
type partitionTraits struct{ retired, thirdVoter bool }

func traitsOf(t *controller.Topic, n int) partitionTraits {
	if n >= len(t.Partitions) {
		return partitionTraits{retired: t.Closed(int32(n))}
	}
	p := &t.Partitions[n]
	return partitionTraits{t.Closed(int32(n)), p.HasThirdVoter || p.TargetHasThirdVoter && len(p.Replicas) < len(p.Target)}
}

func (traits partitionTraits) applied(c partition.Config) partition.Config {
	c.Retired = traits.retired
	if traits.thirdVoter { // the cap is the replication factor, or a third voter that is down would stop the partition
		c.MinInSync = min(c.MinInSync, 2)
	}
	return c
}

// withRemovedEnds returns the configs of t with its scaling.RemovedEnds.
func withRemovedEnds(values map[string]string, image *controller.Image, t *controller.Topic) map[string]string {
	if ends := image.Configs(controller.Resource{Kind: inventory.Lineage, Name: scaling.RemovedName(t.ID)}); ends != nil {
		values = maps.Clone(values)
		maps.Copy(values, ends)
	}
	return values
}

func (pl *Placement) startPartition(image *controller.Image, t *controller.Topic, index int32, config partition.Config, logs func() map[string]bool) (partition.Ref, error) {
	if err := pl.deleted.release(partition.LogName(t.ID, index)); err != nil { // a link reuses ids
		return partition.Ref{}, err
	}
	p := &t.Partitions[index]
	env := partition.Env{
		Store: pl.env.Store, Tree: pl.env.Tree, Log: pl.env.Log, Node: uint64(pl.env.Settings.Node),
		ID: partition.ID{Topic: t.Name, Index: index}, TopicID: t.ID, Config: config, SyncConfig: pl.configSync.sync, ReadTo: pl.channels.readTo,
		Exchange: pl.env.Exchange, Founders: numbers[uint64](p.Founders), Leads: pl.leaders.leads, ISRChanged: pl.leaders.touch,
		Disks: pl.disks, RefillRoom: &pl.disks.refills, Throttle: pl.throttle, Cleaners: pl.cleaners, Priority: priorityOf(t.Name), ProducerMemory: pl.env.Memory.Producers,
		Tier: pl.env.Tier, Restored: restoredHead(image, t, index),
		Stats: pl.catalog.stats.Topic(t.ID),
	}
	// Only its coordinator ends a transaction, so that must not forget one, or its outcome. The gap
	// after a power cut makes it abort the open ones, which may have lost records.
	env.Strict = t.Name == txn.Topic
	// What this node has promised in another directory is lost with that one, and
	// what it promised before the partition moved away with the log. Two that came
	// back and have read as far as when they were voters would elect each other.
	// A bootstrap voter may learn of the partition and of its first move at once, and has lost nothing then.
	me, _ := image.Broker(pl.env.Settings.Node)
	lateBootstrapVoter := p.FirstMove && slices.Contains(p.Founders, me.Node)
	lost := pl.env.Exchange != nil && (me.Since > p.Created || p.Moved && !lateBootstrapVoter) && !logs()[partition.LogName(t.ID, index)]
	env.Unclean = lost || pl.registrar.behind() && pl.registrar.had(image, p.Created)
	env.InStore = func() bool { return inTier(pl.catalog.image(), env.TopicID) }
	if lost && pl.registrar.only(env.ID) && !env.InStore() {
		pl.env.Log.Error("the only replica of the partition was lost with this node's data directory; it starts empty", "partition", env.ID)
	}
	env.Only = func() bool { return pl.registrar.only(env.ID) }
	id := env.ID
	offsets := &partitionOffsets{offsetRecorder: pl.offsets, id: id, topic: t.ID}
	env.Offsets = offsets
	env.ElectedUnclean = func() {
		pl.catalog.uncleanElections.Add(1)
		offsets.skipped()
		// The tier reports what it cannot bring back, and a restore what it has lost.
		if (lost || pl.registrar.behind()) && pl.catalog.alone(id) && !env.InStore() {
			pl.catalog.losses.add(id, time.Now())
		}
	}
	env.Assigned = func() []uint64 {
		if _, p := pl.catalog.described(id); p != nil {
			return numbers[uint64](p.Nodes())
		}
		return nil
	}
	return partition.Start(pl.env.under, env)
}

// end stops partitions whose topic is deleted. Their logs are deleted behind its
// back: each takes a write of the store, and a topic of the same name, whose logs
// have other names, need not wait for them.
func (pl *Placement) end(ctx context.Context, refs []partition.Ref) error {
	refs = slices.DeleteFunc(refs, func(r partition.Ref) bool { return r == partition.Ref{} })
	for _, r := range refs {
		pl.env.under.system.Root.Stop(r.PID())
	}
	var names []string
	for _, r := range refs {
		if err := pl.env.Tree.AwaitGone(ctx, r.PID().Id); err != nil {
			return fmt.Errorf("delete partition %s: %w", r.ID(), err)
		}
		names = append(names, partition.LogName(r.TopicID(), r.ID().Index))
	}
	if len(names) > 0 {
		pl.in.Start(func() { pl.deleteLogs(ctx, names) })
	}
	return nil
}

// leave stops partitions that are on other nodes now, and deletes their logs.
// They may come back one day, so this is done before anything else is.
func (pl *Placement) leave(ctx context.Context, refs []partition.Ref) error {
	refs = slices.DeleteFunc(refs, func(r partition.Ref) bool { return r == partition.Ref{} })
	for _, r := range refs {
		pl.env.under.system.Root.Stop(r.PID())
	}
	for _, r := range refs {
		if err := pl.env.Tree.AwaitGone(ctx, r.PID().Id); err != nil {
			return fmt.Errorf("remove reassigned replica of %s: %w", r.ID(), err)
		}
		if err := pl.env.Store.DeleteLog(partition.LogName(r.TopicID(), r.ID().Index)); err != nil {
			return fmt.Errorf("remove reassigned replica of %s: %w", r.ID(), err)
		}
	}
	return nil
}

// deleteLogs deletes logs of topics that are gone. What it does not get to, the
// next start does.
func (pl *Placement) deleteLogs(ctx context.Context, names []string) {
	if pl.env.Tier != nil {
		names = pl.deleted.keep(pl.catalog.image(), names)
	}
	for _, name := range names {
		if ctx.Err() != nil {
			return
		}
		if err := pl.env.Store.DeleteLog(name); err != nil {
			pl.env.Log.Warn("cannot delete the log of a deleted topic; the next start retries", "log", name, "err", err)
		}
	}
}

// sweep deletes the logs that do not belong here according to the metadata: of
// topics that are gone, and of partitions that have moved. The node was stopped
// before it had deleted them.
func (pl *Placement) sweep(ctx context.Context, image *controller.Image) {
	known := map[string]bool{metadataLogName: true}
	for _, t := range image.Topics() {
		for n := range t.Partitions {
			known[partition.LogName(t.ID, int32(n))] = pl.env.belongs(&t.Partitions[n]) || pl.heldLogs.holds(place{t.ID, int32(n)})
		}
	}
	var names, left []string
	for _, name := range pl.env.Store.Logs() {
		switch belongs, known := known[name]; {
		case !strings.HasPrefix(name, "topic/") || belongs:
		case known: // it may come back, and is not to meet its deletion
			left = append(left, name)
		default:
			names = append(names, name)
		}
	}
	pl.deleteLogs(ctx, left)
	if len(names) > 0 {
		pl.in.Start(func() { pl.deleteLogs(ctx, names) })
	}
}

// reconciledPrefixes are the paths of the actors that the reconciler starts and stops.
var reconciledPrefixes = []string{"broker/partition/", "broker/group/", "broker/txn/"}

// stopOrphans stops the partitions and coordinators that run but are not published: an
// interrupted pass had just started them, or was about to stop them. The next pass starts
// those that belong here again, and its sweep deletes the logs of the others.
func (pl *Placement) stopOrphans(ctx context.Context) error {
	for {
		orphans, err := pl.orphans(ctx)
		if err != nil || len(orphans) == 0 {
			return err
		}
		for _, pid := range orphans {
			pl.env.under.system.Root.Stop(pid)
		}
		for _, pid := range orphans {
			if err := pl.env.Tree.AwaitGone(ctx, pid.Id); err != nil {
				return err
			}
		}
	}
}

func (pl *Placement) orphans(ctx context.Context) ([]*actor.PID, error) {
	ctx, cancel := context.WithTimeout(ctx, spawnMax)
	defer cancel()
	all, err := ask.For[children](ctx, pl.env.under.system, pl.env.under.broker, listChildren{})
	if err != nil {
		return nil, fmt.Errorf("list the broker's actors: %w", err)
	}
	published := map[string]bool{}
	pl.catalog.replicas(func(ref partition.Ref) { published[ref.PID().Id] = true })
	for _, pid := range slices.Concat(pl.coordination.groups.pids(), pl.coordination.txns.pids()) {
		published[pid.Id] = true
	}
	return slices.DeleteFunc(all, func(pid *actor.PID) bool {
		return published[pid.Id] || !slices.ContainsFunc(reconciledPrefixes, func(p string) bool { return strings.HasPrefix(pid.Id, p) })
	}), nil
}

// listChildren asks the broker's actor for its children.
type listChildren struct{}

// children answers listChildren.
type children []*actor.PID

// CompactionStats counts the compaction of the partitions on this node.
func (pl *Placement) CompactionStats() logcleaner.Stats { return pl.cleaners.Stats() }

// ThrottledBytes counts what this node has sent to each other one under a replication throttle.
func (pl *Placement) ThrottledBytes() map[int32]int64 { return pl.throttle.SentBytes() }

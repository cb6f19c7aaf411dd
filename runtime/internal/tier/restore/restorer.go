package restore

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/ownership"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/runtime/internal/tier/guard"
	"github.com/sluicehq/sluice/runtime/internal/tier/metadata"
	"github.com/sluicehq/sluice/runtime/internal/tier/peer"
	"github.com/sluicehq/sluice/runtime/internal/tier/tierapi"
)

const (
	// stallMax is how long a restore goes on without progress. The members that an old copy remembers leave their groups within it.
	stallMax = time.Minute
	// parallelRequests is how many manifests it reads at once, and how many groups it commits.
	parallelRequests = 16
)

// restorer is one attempt at a restore. It changes nothing before begin, and each step from
// there on may be repeated. Only it writes the order in the metadata.
type restorer struct {
	*Env
	plan     *plan
	progress *progress
	finder   *sourceFinder
	scanner  *scanner
	topics   *topicRestorer
	records  *recordRestorer
	items    *itemRestorer
	groups   *groupRestorer
}

func newRestorer(e *Env, pl *plan, p *progress) *restorer {
	topics := &topicRestorer{plan: pl, progress: p, cluster: e.Cluster, peers: e.Peers, tier: e.Tier, ends: e.Ends, backup: e.Backup}
	return &restorer{
		Env: e, plan: pl, progress: p, topics: topics,
		finder:  &sourceFinder{plan: pl, progress: p, cluster: e.Cluster, peers: e.Peers, guard: e.Guard, catalogs: e.Catalogs, ends: e.Ends, log: e.Log},
		scanner: &scanner{plan: pl, progress: p, cluster: e.Cluster, peers: e.Peers, tier: e.Tier, tierOptions: e.TierOptions, catalogs: e.Catalogs, ends: e.Ends},
		records: &recordRestorer{plan: pl, progress: p, peers: e.Peers, topics: topics},
		items:   &itemRestorer{plan: pl, progress: p, cluster: e.Cluster},
		groups:  &groupRestorer{plan: pl, progress: p, client: e.Client},
	}
}

// errUpToDate ends a restore that has nothing to do.
var errUpToDate = errors.New("up to date")

func (r *restorer) run(ctx context.Context) error {
	if r.plan.Finished {
		r.plan.report, _ = metadata.Object[tierapi.TierRestored](r.plan.before.Image, metadata.ReportName)
		return r.end(ctx)
	}
	if last, holds := r.plan.lastReport(); holds && r.plan.before.Order == nil && cmp.Or(r.plan.Source, last.Source) == last.Source {
		r.plan.report = last
		r.plan.report.Repeated = true
		return nil
	}
	steps := []func(context.Context) error{r.finder.awaitDeleted, r.finder.findSource, r.finder.checkDirection, r.finder.checkOriginal, r.scanner.scan}
	if !r.plan.DryRun {
		steps = append(steps,
			r.finder.checkUnchanged, r.begin, r.records.protectTrimmed, r.items.restoreDefaults, r.topics.dropReplacedTails, r.topics.prepareTopics, r.groups.rewindGroups,
			r.records.refillTopics, r.skipInUnlisted, r.items.restoreItems, r.items.raiseGrowthFloors, r.topics.releaseTopics, r.groups.restoreGroups, r.finish)
	}
	for _, step := range steps {
		if err := r.confirmController(ctx); err != nil {
			return err
		}
		if err := step(ctx); errors.Is(err, errUpToDate) {
			return nil
		} else if err != nil {
			return err
		}
	}
	r.plan.summarize()
	return nil
}

// begin stores the order, and lets the cluster read the source's files.
func (r *restorer) begin(ctx context.Context) error {
	if err := r.Cluster.Controller().Use(ctx, controller.Tiering); err != nil {
		return err
	}
	err := r.storeOrder(ctx)
	if errors.Is(err, controller.ErrObjectChanged) { // the keeper begins an incarnation once the feature is on
		err = r.storeOrder(ctx)
	}
	if err != nil {
		return err
	}
	if !r.plan.Whole {
		return r.Cluster.Controller().SkipProducerIDs(ctx, time.Now().UnixMicro()) // the source's producers may still run
	}
	// A rehearsal has its fence from the start, so that its store is read-only throughout.
	held := cmp.Or(r.plan.finalFence(), guard.Fence(lineage.Restoring, "the cluster is being restored from the tier; sluice restore --from-tier waits for that"))
	if r.plan.Generation != "" {
		g := controller.NewGeneration{ID: r.plan.Generation, Parent: r.plan.source.Lineage, Cause: lineage.Restore, Branch: r.plan.source.branch(), LastVersion: r.plan.source.lastVersion()}
		if err := r.Cluster.Controller().BeginGeneration(ctx, g, &held); err != nil {
			return err
		}
	} else if r.plan.source.Backup { // or a standby that lags would take the cluster for older than itself
		own := slices.Clone(r.Cluster.View().Lineage)
		own[len(own)-1].CaughtUp = r.plan.source.point()
		if err := r.Cluster.Controller().AdoptLineage(ctx, own, &held); err != nil {
			return err
		}
	}
	if err := r.Cluster.Controller().SetFence(ctx, held); err != nil || r.plan.Rehearse {
		return err
	}
	return r.claimStore(ctx)
}

func (r *restorer) storeOrder(ctx context.Context) error {
	claim := metadata.Put(metadata.OrderName, r.plan.order)
	_, claim.IfVersion = metadata.Object[order](r.plan.before.Image, metadata.OrderName)
	changes := []controller.ObjectChange{claim}
	if r.plan.before.Order == nil {
		s := metadata.StateOf(r.Cluster.View().Image)
		if r.plan.Same {
			s.SetOwned(false)
		}
		if r.plan.Whole {
			s.Begin(r.Disk.Cipher() != nil, r.plan.source.family.ids()...)
		} else if s.Current().ID == 0 {
			s.Begin(r.Disk.Cipher() != nil)
		}
		s.Borrow(r.plan.source.Incarnations)
		changes = append(changes, s.Change())
		if err := r.checkWritable(ctx, s.Current().ID); err != nil {
			return err
		}
	}
	return r.Cluster.Controller().AlterObjects(ctx, changes...)
}

func (r *restorer) checkWritable(ctx context.Context, in tierstore.IncarnationID) error {
	if !r.plan.Whole || r.plan.Rehearse {
		return nil
	}
	probe := in.String() + "/probe"
	if err := r.Tier.PutDocument(ctx, probe, nil, struct{}{}); err != nil {
		return tierapi.Refusal("cannot write to the tier: %v; with read access only, pass --rehearse", err)
	}
	return cmp.Or(r.Tier.Delete(ctx, probe), r.Tier.Delete(ctx, in.String()))
}

func (r *restorer) finish(ctx context.Context) error {
	v := r.Cluster.View()
	r.plan.report.Finished, r.plan.report.Generation = time.Now().UTC(), v.Lineage.Current().Number
	if r.plan.Whole && r.plan.source.Backup && !r.Backup && !r.plan.Rehearse {
		addf(&r.plan.report.Notes, "the source had --tier-backup and this node has not, so the backup ends after --tier-backup-grace")
	}
	r.plan.summarize()
	changes := []controller.ObjectChange{metadata.Remove(metadata.OrderName), metadata.Put(metadata.TopicsReportName, lastTopicsRestore{order{TierRestore: r.plan.TierRestore, Created: r.plan.Created}, shortened(r.plan.report)})}
	if r.plan.Whole {
		r.plan.Finished = true
		next := v.Progress
		next.Sequence, next.Generation = max(next.Sequence, r.plan.source.Sequence), v.Lineage.Current().ID
		next.Keys = strings.Fields(r.plan.source.KeyID)
		changes = []controller.ObjectChange{metadata.Put(metadata.OrderName, r.plan.order), metadata.Put(metadata.ProgressName, next), metadata.Put(metadata.ReportName, shortened(r.plan.report))}
		if r.plan.source.Backup { // or its first catalog would lack the inventory
			changes = append(changes, metadata.Put(controller.TierBackup, true), metadata.Put(metadata.GraceName, metadata.BackupGrace{Period: r.plan.source.Grace}))
		}
	}
	err := r.Cluster.Alter(ctx, func(s *metadata.State) bool {
		s.Restoring = false
		for _, t := range r.plan.topics {
			if t.action == create { // an earlier restore may have left it out
				s.Unused = slices.DeleteFunc(s.Unused, func(text string) bool { return text == metadata.RecordsOf(t.Name, r.plan.source.In) })
			}
		}
		s.AddUnused(r.plan.unused()...)
		return true
	}, changes...)
	if err != nil {
		return err
	}
	r.Log.Warn("restored from the tier", "source", r.plan.Source, "point", r.plan.report.Point, "complete", r.plan.report.Complete, "losses", len(r.plan.report.Losses()), "rehearsal", r.plan.Rehearse)
	if !r.plan.Whole {
		return nil
	}
	return r.end(ctx)
}

// end lets a restored cluster work.
func (r *restorer) end(ctx context.Context) error {
	r.dropStaged(ctx)
	if r.Cluster.View().Fence().By == ownership.ByTier {
		if err := r.Cluster.Controller().SetFence(ctx, r.plan.finalFence()); err != nil {
			return err
		}
	}
	err := r.Cluster.Controller().AlterObjects(ctx, metadata.Remove(metadata.OrderName))
	_, _ = r.Peers.AskAll(ctx, peer.ReportTimeout, peer.Request{CatchUp: true}) // a node that is late refuses clients a little longer
	return err
}

// claimStore has the copies that the restore replaces fence themselves, and later ones see that it runs.
func (r *restorer) claimStore(ctx context.Context) error {
	if f := r.plan.successorFence(); f.Set() {
		if err := r.Cluster.Controller().SetFence(ctx, f); err != nil { // it follows the restore's
			return err
		}
	}
	r.Guard.SetGenuine()
	if err := r.Catalogs.PutOrigin(ctx, r.Cluster.View().Claim()); err != nil {
		return err
	}
	return r.Guard.ReportPaused(ctx)
}

// skipInUnlisted gives a gap to the topics that a snapshot keeps although the catalog lacks them.
func (r *restorer) skipInUnlisted(ctx context.Context) error {
	if !r.plan.Same || r.plan.Generation == "" {
		return nil
	}
	unlisted := *r.plan
	unlisted.topics = nil
	rest := newRestorer(r.Env, &unlisted, r.progress)
	for _, here := range r.Cluster.View().Topics() {
		if here.Internal || r.plan.isMirror(here.ID) || slices.ContainsFunc(r.plan.topics, func(t *topicPlan) bool { return t.ID == here.ID }) {
			continue
		}
		t := &topicPlan{TopicSpec: here.Spec(), action: keep, unlisted: true}
		t.addPartitions(leaderless)
		unlisted.topics = append(unlisted.topics, t)
		if err := r.topics.mark(ctx, t.ID, false); err != nil {
			return err
		}
	}
	if err := rest.scanner.comparePartitions(ctx); err != nil || unlisted.topics == nil {
		return err
	}
	earlier := r.scanner.readEarlierRestores(ctx)
	for _, t := range unlisted.topics {
		r.plan.planUnlisted(t, earlier, time.Now())
	}
	if err := rest.items.raiseGrowthFloors(ctx); err != nil {
		return err
	}
	return rest.records.refillTopics(ctx)
}

// noteNarrowerGap says that the gaps were made before a command asked for wider ones.
func (r *restorer) noteNarrowerGap(asked int64) {
	for _, p := range r.plan.report.Partitions {
		t, exists := r.Cluster.View().Topic(p.Topic)
		if exists && p.Gap < asked && inventory.RoleOf(p.Topic) == inventory.Records && !r.plan.isMirror(t.ID) {
			addf(&r.plan.report.Notes, "--offset-gap is not applied: %s-%d was restored before, with a gap of %d. Restore again with that flag, into empty directories", p.Topic, p.Partition, p.Gap)
			return
		}
	}
}

// dropStaged must not come before the order is Finished: another attempt would trim those records again.
func (r *restorer) dropStaged(ctx context.Context) {
	if !r.plan.Same || r.plan.Rehearse {
		return
	}
	dir := tierstore.StagingDir(r.Cluster.View().State.Current().ID)
	if err := r.Tier.Purge(ctx, dir, ctx.Err); err != nil {
		r.Log.Warn("cannot delete a directory of the tier that is no longer needed; delete it yourself", "directory", dir, "err", err)
	}
}

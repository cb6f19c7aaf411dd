package tiering

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/inventory"
	"github.com/sluicehq/sluice/internal/lineage"
	"github.com/sluicehq/sluice/internal/ownership"
	"github.com/sluicehq/sluice/internal/tiered"
)

const (
	// leadersWait is how long a restore waits for nodes and elections.
	leadersWait = 30 * time.Second
	// stallMax is how long it goes on without progress. The members that an old copy remembers leave their groups within it.
	stallMax = time.Minute
)

// restorer is one attempt at a restore. It changes nothing before begin, and each step from
// there on may be repeated.
type restorer struct {
	*restores
	order
	before    *view // when the attempt began
	automatic bool  // no command has asked for it
	source    source
	topics    []*topicPlan
	report    TierRestored
}

// errUpToDate ends a restore that has nothing to do.
var errUpToDate = errors.New("up to date")

func (r *restorer) run(ctx context.Context) error {
	if r.Finished {
		r.report, _ = object[TierRestored](r.before.Image, reportName)
		return r.end(ctx)
	}
	if last, holds := r.lastReport(); holds && r.before.order == nil && cmp.Or(r.Source, last.Source) == last.Source {
		r.report = last
		r.report.Repeated = true
		return nil
	}
	steps := []func(context.Context) error{r.awaitDeleted, r.findSource, r.checkDirection, r.checkOriginal, r.survey}
	if !r.DryRun {
		steps = append(steps, r.checkUnchanged, r.begin, r.protectTrimmed, r.restoreDefaults, r.dropReplacedTails, r.prepareTopics, r.rewindGroups, r.refillTopics, r.skipInUnlisted, r.restoreItems, r.raiseGrowthFloors, r.releaseTopics, r.restoreGroups, r.finish)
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
	r.summarize()
	return nil
}

// lastReport returns that of the last restore of what the request names, and whether the cluster still has its result.
func (r *restorer) lastReport() (_ TierRestored, holds bool) {
	if len(r.Topics) == 0 {
		last, _ := object[TierRestored](r.before.Image, reportName)
		if len(r.before.state.Unused) > 0 {
			addf(&last.Notes, "to try one of your own topics again, delete it, and pass --topics with --source %s", last.Source)
		}
		return last, last.Source != "" && !r.catchesUp()
	}
	last, _ := object[lastTopicsRestore](r.before.Image, topicsReportName)
	for _, id := range last.Order.Created {
		if _, exists := r.before.TopicByID(id); !exists {
			return last.Report, false
		}
	}
	return last.Report, len(last.Order.Created) == len(r.Topics) && slices.Equal(r.Topics, last.Order.Topics)
}

// catchesUp reports whether the cluster may be an old copy of one in the store.
func (r *restorer) catchesUp() bool {
	f := r.before.Fence()
	return f.By == ownership.ByTier && f.Kind != lineage.Rehearsal || f.Kind == lineage.Rehearsal && r.before.branched()
}

func (r *restorer) findSource(ctx context.Context) error {
	r.show("reading the catalog", 0)
	v := r.before
	if f := v.Fence(); f.RefusesWrites() && (f.By != ownership.ByTier || len(r.Topics) > 0) && v.order == nil {
		return refusal("the cluster is fenced: %s", f.Why)
	}
	all, err := r.catalogs.Clusters(ctx)
	if err != nil {
		return err
	}
	own := familyOf(all, v.claim())
	settled := v.state.Published && !v.state.Restoring && r.occupiedBy(ctx, nil) != ""
	undeletes := slices.ContainsFunc(v.tombstones(r.grace(v), time.Now()), func(d controller.DeletedTopic) bool { return r.names(d.TopicSpec) })
	ownOnly := undeletes || (r.catchesUp() || settled) && len(own) > 0 || v.behind()
	id, err := chooseSource(all, own, ownOnly, r.Source)
	if err == nil {
		r.source, err = r.readSource(ctx, all, id)
	}
	if errors.Is(err, tiered.ErrDamaged) {
		return fmt.Errorf("%w that can be read: %v. Put back an earlier version of that file, or restore from backup files", errNoCatalog, err)
	}
	if err != nil {
		return err
	}
	named := r.Source
	r.Source = id.String()
	r.report.Source, r.report.Cluster, r.report.Changed, r.report.Point = r.Source, r.source.Cluster, r.source.Written, r.source.point()
	switch ours := slices.Contains(own.ids(), id); {
	case v.order != nil, len(r.Topics) > 0:
	case ours && !r.catchesUp() && named == "" && len(own.others(all)) > 0:
		return fmt.Errorf("%w. The store has %s", r.inUse(r.occupiedBy(ctx, nil)), describeClusters(own.others(all)))
	case ours && !r.catchesUp():
		r.report.Repeated = true
		addf(&r.report.Notes, "this is the cluster's own catalog, and the cluster is not behind it; --topics brings back a deleted topic")
		return errUpToDate
	default:
		occupant := r.occupiedBy(ctx, r.source.Topics)
		if r.decide(v, &r.source, occupant != ""); !r.Whole && r.source.Backup {
			return r.inUse(occupant)
		}
	}
	return nil
}

func (r *restorer) checkDirection(context.Context) error {
	if f := r.successorFence(); f.Set() {
		addf(&r.report.Lost, "the source is no longer the primary, and a restore of it is fenced: %s", f.Why)
	}
	switch why := r.goesBack(r.before, &r.source); {
	case why == "":
	case r.Rehearse || r.DryRun:
		addf(&r.report.Notes, "%s", why)
	case r.AcceptLoss:
		addf(&r.report.Lost, "%s", why)
	default:
		return refusal("%s. To go back to it, pass --accept-loss to sluice restore --from-tier", why)
	}
	return nil
}

// names reports whether the request names a topic.
func (r *restorer) names(t controller.TopicSpec) bool {
	return slices.Contains(r.Topics, t.Name) || slices.Contains(r.Topics, t.ID.String())
}

// occupiedBy names a topology of the cluster, or a topic with records that is not among except; "" if there is none.
func (r *restorer) occupiedBy(ctx context.Context, except []controller.TopicSpec) string {
	if deployed := r.before.Deployments(); len(deployed) > 0 {
		return "the topology " + deployed[0].Name
	}
	if r.ReplaceExisting && len(r.Topics) == 0 {
		return ""
	}
	for _, t := range r.before.Topics() {
		role := inventory.RoleOf(t.Name)
		restored := slices.ContainsFunc(except, func(s controller.TopicSpec) bool { return s.ID == t.ID })
		if (role == inventory.Records || role == inventory.Events) && !restored && r.mayHaveRecords(ctx, t) {
			return "records in the topic " + t.Name
		}
	}
	return ""
}

// begin stores the order, and lets the cluster read the source's files.
func (r *restorer) begin(ctx context.Context) error {
	if err := r.controller().Enable(ctx, controller.FeatureTiering); err != nil {
		return err
	}
	err := r.storeOrder(ctx)
	if errors.Is(err, controller.ErrObjectChanged) { // the keeper begins an incarnation once the feature is on
		err = r.storeOrder(ctx)
	}
	if err != nil {
		return err
	}
	if !r.Whole {
		return r.controller().SkipProducerIDs(ctx, time.Now().UnixMicro()) // the source's producers may still run
	}
	// A rehearsal has its fence from the start, so that its store is read-only throughout.
	held := cmp.Or(r.finalFence(), fence(lineage.Restoring, "the cluster is being restored from the tier; sluice restore --from-tier waits for that"))
	if r.Generation != "" {
		g := controller.NewGeneration{ID: r.Generation, Parent: r.source.Lineage, Cause: lineage.Restore, Branch: r.source.branch(), LastVersion: r.source.lastVersion()}
		if err := r.controller().BeginGeneration(ctx, g, &held); err != nil {
			return err
		}
	} else if r.source.Backup { // or a standby that lags would take the cluster for older than itself
		own := slices.Clone(r.view().lineage)
		own[len(own)-1].CaughtUp = r.source.point()
		if err := r.controller().AdoptLineage(ctx, own, &held); err != nil {
			return err
		}
	}
	if err := r.controller().SetFence(ctx, held); err != nil || r.Rehearse {
		return err
	}
	return r.claimStore(ctx)
}

func (r *restorer) storeOrder(ctx context.Context) error {
	claim := put(orderName, r.order)
	_, claim.IfVersion = object[order](r.before.Image, orderName)
	changes := []controller.ObjectChange{claim}
	if r.before.order == nil {
		s := stateOf(r.view().Image)
		if r.Same {
			s.setOwned(false)
		}
		if r.Whole {
			s.begin(r.Disk.Cipher() != nil, r.source.family.ids()...)
		} else if s.current().ID == 0 {
			s.begin(r.Disk.Cipher() != nil)
		}
		s.borrow(r.source.Incarnations)
		changes = append(changes, s.change())
		if err := r.checkWritable(ctx, s.current().ID); err != nil {
			return err
		}
	}
	return r.controller().AlterObjects(ctx, changes...)
}

func (r *restorer) checkWritable(ctx context.Context, in tiered.IncarnationID) error {
	if !r.Whole || r.Rehearse {
		return nil
	}
	probe := in.String() + "/probe"
	if err := r.tier.PutDocument(ctx, probe, nil, struct{}{}); err != nil {
		return refusal("cannot write to the store: %v; with read access only, pass --rehearse", err)
	}
	return cmp.Or(r.tier.Delete(ctx, probe), r.tier.Delete(ctx, in.String()))
}

// finalFence is what the cluster has when the restore is done.
func (r *restorer) finalFence() lineage.Fence {
	switch f := r.before.Fence(); {
	case f.Kind == lineage.Rehearsal:
		return f
	case r.Rehearse:
		return fence(lineage.Rehearsal, "this cluster is a rehearsal of a restore from %s: it runs no topologies, and changes neither the tier nor hosts", r.Source)
	}
	return lineage.Fence{}
}

func (r *restorer) finish(ctx context.Context) error {
	v := r.view()
	r.report.Finished, r.report.Generation = time.Now().UTC(), v.lineage.Current().Number
	if r.Whole && r.source.Backup && !r.Backup && !r.Rehearse {
		addf(&r.report.Notes, "the source had --tier-backup and this node has not, so the backup ends after --tier-backup-grace")
	}
	r.summarize()
	changes := []controller.ObjectChange{remove(orderName), put(topicsReportName, lastTopicsRestore{order{TierRestore: r.TierRestore, Created: r.Created}, r.report.shortened()})}
	if r.Whole {
		r.Finished = true
		next := v.progress
		next.Sequence, next.Generation = max(next.Sequence, r.source.Sequence), v.lineage.Current().ID
		next.Keys = strings.Fields(r.source.KeyID)
		changes = []controller.ObjectChange{put(orderName, r.order), put(progressName, next), put(reportName, r.report.shortened())}
		if r.source.Backup { // or its first catalog would lack the inventory
			changes = append(changes, put(controller.TierBackup, true), put(graceName, backupGrace{Period: r.source.Grace}))
		}
	}
	err := r.alter(ctx, func(s *state) bool {
		s.Restoring = false
		for _, t := range r.topics {
			if t.action == create { // an earlier restore may have left it out
				s.Unused = slices.DeleteFunc(s.Unused, func(text string) bool { return text == recordsOf(t.Name, r.source.In) })
			}
		}
		s.addUnused(r.unused()...)
		return true
	}, changes...)
	if err != nil {
		return err
	}
	r.Log.Warn("restored from the tier", "source", r.Source, "point", r.report.Point, "complete", r.report.Complete, "losses", len(r.report.Losses()), "rehearsal", r.Rehearse)
	if !r.Whole {
		return nil
	}
	return r.end(ctx)
}

// end lets a restored cluster work.
func (r *restorer) end(ctx context.Context) error {
	r.dropStaged(ctx)
	if r.view().Fence().By == ownership.ByTier {
		if err := r.controller().SetFence(ctx, r.finalFence()); err != nil {
			return err
		}
	}
	err := r.controller().AlterObjects(ctx, remove(orderName))
	_, _ = r.askAll(ctx, reportTimeout, PeerRequest{CatchUp: true}) // a node that is late refuses clients a little longer
	return err
}

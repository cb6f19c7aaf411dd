package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/ownership"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/tier/catalog"
	"github.com/sluicehq/sluice/runtime/internal/tier/guard"
	"github.com/sluicehq/sluice/runtime/internal/tier/metadata"
	"github.com/sluicehq/sluice/runtime/internal/tier/peer"
	"github.com/sluicehq/sluice/runtime/internal/tier/retry"
	"github.com/sluicehq/sluice/runtime/internal/tier/tierapi"
)

// sourceFinder sets the plan's source, and decides whether the cluster becomes its continuation. It changes
// the cluster only to fence a clone, or to give up the uploads of a deleted topic with --accept-loss.
type sourceFinder struct {
	plan     *plan
	progress *progress
	cluster  *metadata.Cluster
	peers    *peer.Client
	guard    *guard.Guard
	catalogs catalog.Store
	ends     logEnds
	log      *slog.Logger
}

const watchStep = "watching the tier for a sign of life of the original"

// awaitDeleted waits until the nodes have uploaded the rest of the deleted topics that the request names.
func (sf *sourceFinder) awaitDeleted(ctx context.Context) error {
	q := peer.Request{CatchUp: true}
	for _, d := range sf.plan.before.Tombstones(sf.cluster.Grace(sf.plan.before), time.Now()) {
		if sf.plan.names(d.TopicSpec) && d.UploadIn != "" {
			q.Deleted = append(q.Deleted, d.ID)
		}
	}
	if len(q.Deleted) == 0 || sf.plan.before.Order != nil {
		return nil
	}
	sf.progress.show("waiting for the last uploads of the deleted topics", 0)
	err := sf.peers.AwaitAll(ctx, peer.LeadersWait, peer.ReportTimeout, q)
	switch {
	case err == nil, sf.plan.DryRun:
	case sf.plan.AcceptLoss:
		if err := sf.cancelUploads(ctx, q.Deleted); err != nil {
			return err
		}
	default:
		return tierapi.Refusal("every node must run, and have uploaded the rest of a deleted topic: %v. See sluice cluster health, and repeat this; --accept-loss gives up what is not uploaded", err)
	}
	if sf.plan.before, err = sf.cluster.FreshView(ctx); err == nil && sf.plan.before.Order != nil {
		return controller.ErrObjectChanged
	}
	return err
}

// cancelUploads has the nodes drop the logs, unless the restore would fail all the same.
func (sf *sourceFinder) cancelUploads(ctx context.Context, topics []controller.TopicID) error {
	if _, err := sf.peers.AskAll(ctx, peer.ReportTimeout, peer.Request{}); err != nil {
		return tierapi.Refusal("every node must run to restore a topic: %v", err)
	}
	if _, err := sf.catalogs.Get(ctx, sf.plan.before.State.Current().ID); err != nil {
		return err
	}
	for _, id := range topics {
		if d, version := sf.cluster.View().DeletedTopic(id); d.UploadIn != "" {
			d.UploadIn = ""
			if err := sf.cluster.Controller().AlterObjects(ctx, metadata.PutTombstone(d, version)); err != nil {
				return err
			}
		}
	}
	return nil
}

func (sf *sourceFinder) findSource(ctx context.Context) error {
	sf.progress.show("reading the catalog", 0)
	v := sf.plan.before
	if f := v.Fence(); f.RefusesWrites() && (f.By != ownership.ByTier || len(sf.plan.Topics) > 0) && v.Order == nil {
		return tierapi.Refusal("the cluster is fenced: %s", f.Why)
	}
	all, err := sf.catalogs.Clusters(ctx)
	if err != nil {
		return err
	}
	own := familyOf(all, v.Claim())
	settled := v.State.Published && !v.State.Restoring && sf.occupiedBy(ctx, nil) != ""
	undeletes := slices.ContainsFunc(v.Tombstones(sf.cluster.Grace(v), time.Now()), func(d controller.DeletedTopic) bool { return sf.plan.names(d.TopicSpec) })
	ownOnly := undeletes || (sf.plan.catchesUp() || settled) && len(own) > 0 || v.Behind()
	id, err := chooseSource(all, own, ownOnly, sf.plan.Source)
	if err == nil {
		sf.plan.source, err = readSource(ctx, sf.catalogs, all, id)
	}
	if errors.Is(err, tierstore.ErrDamaged) {
		return fmt.Errorf("%w that can be read: %v. Put back an earlier version of that file, or restore from backup files", errNoCatalog, err)
	}
	if err != nil {
		return err
	}
	named := sf.plan.Source
	sf.plan.Source = id.String()
	sf.plan.report.Source, sf.plan.report.Cluster, sf.plan.report.Changed, sf.plan.report.Point = sf.plan.Source, sf.plan.source.Cluster, sf.plan.source.Written, sf.plan.source.point()
	switch ours := slices.Contains(own.ids(), id); {
	case v.Order != nil, len(sf.plan.Topics) > 0:
	case ours && !sf.plan.catchesUp() && named == "" && len(own.others(all)) > 0:
		return fmt.Errorf("%w. The tier has %s", sf.plan.inUse(sf.occupiedBy(ctx, nil)), describeClusters(own.others(all)))
	case ours && !sf.plan.catchesUp():
		sf.plan.report.Repeated = true
		addf(&sf.plan.report.Notes, "this is the cluster's own catalog, and the cluster is not behind it; --topics brings back a deleted topic")
		return errUpToDate
	default:
		occupant := sf.occupiedBy(ctx, sf.plan.source.Topics)
		if sf.plan.decide(v, &sf.plan.source, occupant != ""); !sf.plan.Whole && sf.plan.source.Backup {
			return sf.plan.inUse(occupant)
		}
	}
	return nil
}

// occupiedBy names a topology of the cluster, or a topic with records that is not among except; "" if there is none.
func (sf *sourceFinder) occupiedBy(ctx context.Context, except []controller.TopicSpec) string {
	if deployed := sf.plan.before.Deployments(); len(deployed) > 0 {
		return "the topology " + deployed[0].Name
	}
	if sf.plan.ReplaceExisting && len(sf.plan.Topics) == 0 {
		return ""
	}
	for _, t := range sf.plan.before.Topics() {
		role := inventory.RoleOf(t.Name)
		restored := slices.ContainsFunc(except, func(s controller.TopicSpec) bool { return s.ID == t.ID })
		if (role == inventory.Records || role == inventory.Events) && !restored && mayHaveRecords(ctx, sf.ends, t) {
			return "records in the topic " + t.Name
		}
	}
	return ""
}

func mayHaveRecords(ctx context.Context, endsOf logEnds, t *controller.Topic) bool {
	var ids []partition.ID
	for i := range t.Partitions {
		ids = append(ids, partition.ID{Topic: t.Name, Index: int32(i)})
	}
	var ends []record.Offset
	err := backoff.Retry(ctx, retry.For(retry.StuckMax), func() error {
		if ends = endsOf(ctx, ids); slices.Contains(ends, -1) { // a client may just have created it
			return partition.ErrNotLeader
		}
		return nil
	})
	return err != nil || slices.Max(ends) > 0
}

func (sf *sourceFinder) checkDirection(context.Context) error {
	if f := sf.plan.successorFence(); f.Set() {
		addf(&sf.plan.report.Lost, "the source is no longer the primary, and a restore of it is fenced: %s", f.Why)
	}
	switch why := sf.plan.goesBack(sf.plan.before, &sf.plan.source); {
	case why == "":
	case sf.plan.Rehearse || sf.plan.DryRun:
		addf(&sf.plan.report.Notes, "%s", why)
	case sf.plan.AcceptLoss:
		addf(&sf.plan.report.Lost, "%s", why)
	default:
		return tierapi.Refusal("%s. To go back to it, pass --accept-loss to sluice restore --from-tier", why)
	}
	return nil
}

// checkOriginal keeps a restore from displacing a live owner. One that the operator has asked for
// becomes a rehearsal. Disks that were only started may be production's, so they are fenced instead.
func (sf *sourceFinder) checkOriginal(ctx context.Context) error {
	v := sf.plan.before
	rehearsing := v.Fence().Kind == lineage.Rehearsal
	if sf.plan.Rehearse && !sf.plan.Whole && !rehearsing {
		return tierapi.Refusal("a rehearsal restores the whole cluster, into empty nodes")
	}
	sf.plan.Rehearse = sf.plan.Rehearse || rehearsing
	if !sf.plan.displaces() {
		return nil
	}
	sf.progress.show(watchStep, 0)
	alive, err := sf.guard.LiveOwner(ctx, sf.plan.source.claims, sf.plan.source.claim.SameSite, false)
	switch {
	case err != nil:
		return err
	case alive == 0:
		return sf.checkUnchanged(ctx)
	case v.Order != nil:
	case sf.plan.automatic && !v.Branched():
		sf.log.Error("fencing the cluster", "why", guard.CloneFence(alive).Why)
		return cmp.Or(sf.cluster.Controller().SetFence(ctx, guard.CloneFence(alive)), errUpToDate)
	case v.Fence().Kind == lineage.Superseded && v.Fence() != guard.CloneFence(alive), sf.plan.catchesUp() && sf.guard.Genuine():
		return tierapi.Refusal("the cluster that has replaced this one is running, and writes to %s; stop that first, use it, or pass --rehearse", alive)
	}
	sf.plan.Rehearse = true
	addf(&sf.plan.report.Notes, "the original is running, and writes to %s, so this is a rehearsal", alive)
	return nil
}

// checkUnchanged begins the restore again if the source has stopped or started since it was read,
// or another restore has begun.
func (sf *sourceFinder) checkUnchanged(ctx context.Context) error {
	if !sf.plan.displaces() {
		return nil
	}
	all, err := sf.catalogs.Clusters(ctx)
	for _, c := range familyOf(all, sf.plan.source.claim) {
		if was := clusterIn(sf.plan.source.family, c.Dir); was.Dir == 0 || !was.Written.Equal(c.Written) {
			return controller.ErrObjectChanged
		}
	}
	return err
}

package restore

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/ownership"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/runtime/internal/tier/catalog"
	"github.com/sluicehq/sluice/runtime/internal/tier/metadata"
	"github.com/sluicehq/sluice/runtime/internal/tier/peer"
	"github.com/sluicehq/sluice/runtime/internal/tier/retry"
	"github.com/sluicehq/sluice/runtime/internal/tier/tierapi"
)

// takeOver is one attempt to make the cluster the owner of what it has inherited. Without Confirm it changes nothing.
type takeOver struct {
	*Env
	progress *progress
}

func (o takeOver) run(ctx context.Context, q tierapi.TierTakeOver) (taken tierapi.TierTakenOver, err error) {
	v, err := o.Cluster.FreshView(ctx)
	switch f := v.Fence(); {
	case err != nil:
		return taken, err
	case v.RestoreIncomplete():
		return taken, tierapi.Refusal("a restore is not complete; sluice restore --from-tier finishes it")
	case f.Set() && f.By != ownership.ByTier:
		return taken, tierapi.Refusal("the cluster is fenced: %s", f.Why)
	}
	all, err := o.Catalogs.Clusters(ctx)
	if err != nil {
		return taken, err
	}
	family := familyOf(all, v.Claim())
	if v.State.Published && len(family) == 0 {
		return o.abandonStore(ctx, v, q)
	}
	sources := v.State.WithOwnership(false)
	for _, c := range family {
		if v.Fence().Set() && !slices.Contains(sources, c.Dir) {
			sources = append(sources, c.Dir)
		}
	}
	for _, in := range sources {
		taken.Sources = append(taken.Sources, in.String())
	}
	last, _ := metadata.Object[tierapi.TierRestored](v.Image, metadata.ReportName)
	if q.Confirm {
		if err := o.checkSourcesGone(ctx, v.Claim(), catalog.ClaimsOf(all), sources, q.Force); err != nil {
			return taken, err
		}
	}
	if taken.Unused, err = o.unused(ctx, v, sources, last); err != nil || !q.Confirm || len(sources) == 0 {
		return taken, err
	}
	if len(taken.Unused) > 0 && !q.AcceptLoss {
		return taken, tierapi.Refusal("this would delete %s (--dry-run lists all). Restore again into empty nodes to get that, or pass --accept-loss", taken.Unused[0])
	}
	return taken, o.own(ctx, v, family)
}

// checkSourcesGone lets force pass only copies of this cluster, which then fence themselves.
// A cluster that topics were restored from would just lose its files.
func (o takeOver) checkSourcesGone(ctx context.Context, own ownership.Claim, all []ownership.Claim, sources []tierstore.IncarnationID, force bool) error {
	o.progress.show(watchStep, 0)
	other := func(c ownership.Claim) bool { return slices.Contains(sources, c.Dir) && !own.SameSite(c) }
	if alive, err := o.Guard.LiveOwner(ctx, all, other, false); alive != 0 || err != nil {
		return cmp.Or(err, tierapi.Refusal("the original is running: it writes to %s, from which topics were restored here. Stop it for good first", alive))
	}
	copied := func(c ownership.Claim) bool { return slices.Contains(sources, c.Dir) && own.SameSite(c) }
	if alive, err := o.Guard.LiveOwner(ctx, all, copied, force); alive != 0 || err != nil {
		return cmp.Or(err, tierapi.Refusal("the original is running: it writes to %s. Stop it for good first, or fence it with --force; a rehearsal needs no take-over", alive))
	}
	return nil
}

func (o takeOver) own(ctx context.Context, v *metadata.View, replaced family) error {
	next := metadata.StateOf(v.Image)
	next.SetOwned(true)
	next.Unused = nil
	if !v.Fence().Set() {
		return o.Cluster.Controller().AlterObjects(ctx, next.Change(), metadata.Remove(metadata.ReportName))
	}
	next.Begin(o.Disk.Cipher() != nil, replaced.ids()...)
	g := controller.NewGeneration{ID: rand.Text(), Cause: lineage.Recovery, Branch: v.Lineage.Current().Branch}
	compared := v.Progress
	compared.Generation = g.ID // or a restart would catch up with the discarded copy
	if err := o.Cluster.Controller().AlterObjects(ctx, next.Change(), metadata.Put(metadata.ProgressName, compared), metadata.Remove(metadata.ReportName)); err != nil {
		return err
	}
	o.Guard.SetGenuine()
	if err := o.Cluster.Controller().BeginGeneration(ctx, g, &lineage.Fence{}); err != nil {
		return err
	}
	// The publisher may be writing it too.
	return backoff.Retry(ctx, retry.For(retry.StuckMax), func() error { return o.Catalogs.PutOrigin(ctx, o.Cluster.View().Claim()) })
}

// abandonStore is the take-over of a store that has lost the cluster's files.
func (o takeOver) abandonStore(ctx context.Context, v *metadata.View, q tierapi.TierTakeOver) (taken tierapi.TierTakenOver, err error) {
	switch {
	case v.HasTieredTopics():
		return taken, tierapi.Refusal("the tier has nothing of this cluster; if it is lost, first switch remote.storage.enable off on all topics")
	case !q.Confirm || !q.AcceptLoss:
		return taken, tierapi.Refusal("the tier has nothing of this cluster; check --tier, or start over in it with --accept-loss --yes")
	}
	taken.Recreated = true
	if err := o.Cluster.ForgetStore(ctx); err != nil {
		return taken, err
	}
	return taken, o.Cluster.Controller().SetFence(ctx, lineage.Fence{})
}

// unused describes what the sources have and the cluster lacks.
func (o takeOver) unused(ctx context.Context, v *metadata.View, sources []tierstore.IncarnationID, last tierapi.TierRestored) ([]string, error) {
	unused, restoredAt := slices.Clone(v.State.Unused), time.UnixMicro(v.State.Current().Since)
	logs := sync.OnceValue(func() map[peer.Place]peer.Compared { return o.describeLogs(ctx, v) })
	if v.Fence().Kind == lineage.Rehearsal {
		unused = append(unused, deletedSince(v, logs(), last)...)
	}
	for _, in := range sources {
		written, err := o.Catalogs.Written(ctx, in)
		if err != nil {
			return nil, err
		}
		// A restore of the whole cluster has compared every partition, and noted what it left.
		compared := last.Source != "" && slices.Contains(v.State.Replaces, in)
		seen := restoredAt
		if in.String() == last.Source {
			seen = last.Changed
		}
		switch {
		case written.After(seen) && !slices.Contains(catalog.IDsOf(v.State.Incarnations), in):
			addf(&unused, "what another copy of the cluster has written to %s up to %s (remove that directory yourself to free its space)", in, tierapi.Timestamp(written))
		case written.After(seen):
			addf(&unused, "what another copy of the cluster has written to %s up to %s", in, tierapi.Timestamp(written))
		case slices.Contains(catalog.IDsOf(v.State.Incarnations), in):
			if !compared {
				more, err := o.unusedRecords(ctx, v, in, restoredAt)
				if err != nil {
					return nil, err
				}
				unused = append(unused, more...)
			}
			if unused, err = o.appendDropped(ctx, unused, v, logs(), in, compared); err != nil {
				return nil, err
			}
		}
	}
	return unused, nil
}

// deletedSince describes the restored records that a rehearsal has deleted.
func deletedSince(v *metadata.View, leaders map[peer.Place]peer.Compared, last tierapi.TierRestored) (list []string) {
	for _, p := range last.Partitions {
		t, exists := v.Topic(p.Topic)
		if p.End > p.Start && (!exists || int64(leaders[peer.Place{Topic: t.ID, Index: p.Partition}].Start) > p.Start) {
			addf(&list, "the records of %s-%d that were deleted in this rehearsal", p.Topic, p.Partition)
		}
	}
	return list
}

func (o takeOver) unusedRecords(ctx context.Context, v *metadata.View, in tierstore.IncarnationID, restoredAt time.Time) (unused []string, err error) {
	dirs, err := o.Tier.List(ctx, in.String())
	for _, dir := range dirs {
		t, valid := v.TopicNamed(dir.Name)
		if t == nil {
			if valid {
				addf(&unused, "the topic in %s/%s", in, dir.Name)
			}
			continue
		}
		for index := range int32(len(t.Partitions)) {
			p := peer.Place{Topic: t.ID, Index: index}.In(t.Name, false)
			if end, err := o.Tier.Diverged(ctx, p, in, restoredAt.UnixMilli()); err != nil {
				return nil, err
			} else if end > 0 {
				addf(&unused, "newer records of %s, up to offset %d", p.Name, end-1)
			}
		}
	}
	return unused, err
}

// A log may have gaps in the middle, so its last batch does not show that it has all of its backup.

// electionWait is how long a take-over waits for partitions without a leader.
const electionWait = 10 * time.Second

// describeLogs returns the answers of the leaders that know their gaps.
func (o takeOver) describeLogs(ctx context.Context, v *metadata.View) map[peer.Place]peer.Compared {
	var q peer.Request
	for _, t := range v.Topics() {
		for index := range int32(len(t.Partitions)) {
			q.Comparisons = append(q.Comparisons, peer.Comparison{Place: peer.Place{Topic: t.ID, Index: index}})
		}
	}
	logs := map[peer.Place]peer.Compared{}
	_ = backoff.Retry(ctx, retry.For(electionWait), func() error { // appendDropped names the others
		reports, _ := o.Peers.AskAll(ctx, peer.WorkTimeout, q)
		for _, node := range reports {
			for _, c := range node.Compared {
				if c.Gaps != nil {
					logs[c.Place] = c
				}
			}
		}
		q.Comparisons = slices.DeleteFunc(q.Comparisons, func(c peer.Comparison) bool { return logs[c.Place].Gaps != nil })
		if len(q.Comparisons) > 0 {
			return partition.ErrNotLeader
		}
		return nil
	})
	return logs
}

// appendDropped adds to unused the topics whose backup in an earlier incarnation has records in a gap
// of the log, and the partitions that cannot be compared. A fork notes only the topics that found
// theirs before it. With restored, a restore has accounted for all gaps but those of repairs.
func (o takeOver) appendDropped(ctx context.Context, unused []string, v *metadata.View, logs map[peer.Place]peer.Compared, in tierstore.IncarnationID, restored bool) ([]string, error) {
	dirs := []tierstore.IncarnationID{in}
	for _, t := range v.Topics() {
		for index := range int32(len(t.Partitions)) {
			at := peer.Place{Topic: t.ID, Index: index}
			log, answered := logs[at]
			gaps := log.Dropped
			if !restored {
				gaps = slices.Concat(gaps, log.Gaps)
			}
			if answered && len(gaps) == 0 || slices.Contains(unused, metadata.RecordsOf(t.Name, in)) {
				continue
			}
			stored, err := o.Tier.Find(ctx, at.In(t.Name, true), dirs)
			if err == nil && !answered && !stored.Found() {
				stored, err = o.Tier.Find(ctx, at.In(t.Name, false), dirs)
			}
			if err != nil {
				return nil, err
			}
			switch has, err := stored.HasAny(ctx, gaps, log.LocalStart); {
			case err != nil:
				return nil, err
			case has:
				unused = append(unused, metadata.RecordsOf(t.Name, in))
			case !answered && stored.Found():
				addf(&unused, "any records of %s-%d that only %s has: no leader could compare them, so first start its nodes", t.Name, index, in)
			}
		}
	}
	return unused, nil
}

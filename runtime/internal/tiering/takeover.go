package tiering

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/lineage"
	"github.com/sluicehq/sluice/internal/ownership"
	"github.com/sluicehq/sluice/internal/tiered"
)

// TierTakeOver lets a restored cluster delete the files that it has inherited.
type TierTakeOver struct {
	// Confirm makes the change; without it the answer only says what it would do.
	Confirm bool `json:"confirm,omitempty"`
	// AcceptLoss allows it although the store has something newer, or is lost.
	AcceptLoss bool `json:"acceptLoss,omitempty"`
	// Force allows it although another copy of the cluster runs, which is then fenced.
	Force bool `json:"force,omitempty"`
}

// TierTakenOver answers TierTakeOver.
type TierTakenOver struct {
	Sources []string `json:"sources"` // directories of the store
	// Unused describes the records there that this cluster does not have, and so deletes.
	Unused []string `json:"unused,omitempty"`
	// Anew says that the store had lost the cluster's files, and that it begins anew there.
	Anew bool `json:"anew,omitempty"`
}

// TakeOver makes the cluster the owner of all incarnations that it reads. One that the tier has
// fenced becomes the newest generation. It is refused while another copy runs, unless q.Force.
func (s *Service) TakeOver(ctx context.Context, q TierTakeOver) (taken TierTakenOver, err error) {
	result, err := s.submit(ctx, command{TakeOver: &q})
	return result.TakenOver, err
}

func (s *Service) tryTakeOver(ctx context.Context, q TierTakeOver) (taken TierTakenOver, err error) {
	v, err := s.freshView(ctx)
	switch f := v.Fence(); {
	case err != nil:
		return taken, err
	case v.state.Restoring || v.order != nil:
		return taken, refusal("a restore is not complete; sluice restore --from-tier finishes it")
	case f.Set() && f.By != ownership.ByTier:
		return taken, refusal("the cluster is fenced: %s", f.Why)
	}
	all, err := s.catalogs.Clusters(ctx)
	if err != nil {
		return taken, err
	}
	family := familyOf(all, v.claim())
	if v.state.Published && len(family) == 0 {
		return s.abandonStore(ctx, v, q)
	}
	sources := v.state.withOwnership(false)
	for _, c := range family {
		if v.Fence().Set() && !slices.Contains(sources, c.Dir) {
			sources = append(sources, c.Dir)
		}
	}
	for _, in := range sources {
		taken.Sources = append(taken.Sources, in.String())
	}
	last, _ := object[TierRestored](v.Image, reportName)
	if q.Confirm {
		if err := s.checkSourcesGone(ctx, v.claim(), claimsOf(all), sources, q.Force); err != nil {
			return taken, err
		}
	}
	if taken.Unused, err = s.unused(ctx, v, sources, last); err != nil || !q.Confirm || len(sources) == 0 {
		return taken, err
	}
	if len(taken.Unused) > 0 && !q.AcceptLoss {
		return taken, refusal("this would delete %s (--dry-run lists all). Restore again into empty nodes to get that, or pass --accept-loss", taken.Unused[0])
	}
	return taken, s.own(ctx, v, family)
}

// checkSourcesGone lets force pass only copies of this cluster, which then fence themselves.
// A cluster that topics were restored from would just lose its files.
func (s *Service) checkSourcesGone(ctx context.Context, own ownership.Claim, all []ownership.Claim, sources []tiered.IncarnationID, force bool) error {
	s.restores.show(watchStep, 0)
	other := func(c ownership.Claim) bool { return slices.Contains(sources, c.Dir) && !own.SameSite(c) }
	if alive, err := s.liveOwner(ctx, all, other, false); alive != 0 || err != nil {
		return cmp.Or(err, refusal("the original is running: it writes to %s, from which topics were restored here. Stop it for good first", alive))
	}
	copied := func(c ownership.Claim) bool { return slices.Contains(sources, c.Dir) && own.SameSite(c) }
	if alive, err := s.liveOwner(ctx, all, copied, force); alive != 0 || err != nil {
		return cmp.Or(err, refusal("the original is running: it writes to %s. Stop it for good first, or fence it with --force; a rehearsal needs no take-over", alive))
	}
	return nil
}

func (s *Service) own(ctx context.Context, v *view, replaced family) error {
	next := stateOf(v.Image)
	next.setOwned(true)
	next.Unused = nil
	if !v.Fence().Set() {
		return s.controller().AlterObjects(ctx, next.change(), remove(reportName))
	}
	next.begin(s.Disk.Cipher() != nil, replaced.ids()...)
	g := controller.NewGeneration{ID: rand.Text(), Cause: lineage.Recovery, Branch: v.lineage.Current().Branch}
	compared := v.progress
	compared.Generation = g.ID // or a restart would catch up with the discarded copy
	if err := s.controller().AlterObjects(ctx, next.change(), put(progressName, compared), remove(reportName)); err != nil {
		return err
	}
	s.guard.disks.setGenuine()
	if err := s.controller().BeginGeneration(ctx, g, &lineage.Fence{}); err != nil {
		return err
	}
	// The publisher may be writing it too.
	return persist(ctx, stuckMax, func() error { return s.catalogs.PutOrigin(ctx, s.view().claim()) })
}

// abandonStore is the take-over of a store that has lost the cluster's files.
func (e *env) abandonStore(ctx context.Context, v *view, q TierTakeOver) (taken TierTakenOver, err error) {
	switch {
	case v.hasTieredTopics():
		return taken, refusal("the store has nothing of this cluster; if it is lost, first switch remote.storage.enable off on all topics")
	case !q.Confirm || !q.AcceptLoss:
		return taken, refusal("the store has nothing of this cluster; check --tier, or start over in it with --accept-loss --yes")
	}
	taken.Anew = true
	if err := e.forgetStore(ctx); err != nil {
		return taken, err
	}
	return taken, e.controller().SetFence(ctx, lineage.Fence{})
}

// unused describes what the sources have and the cluster lacks.
func (e *env) unused(ctx context.Context, v *view, sources []tiered.IncarnationID, last TierRestored) ([]string, error) {
	unused, restoredAt := slices.Clone(v.state.Unused), time.UnixMicro(v.state.current().Since)
	logs := sync.OnceValue(func() map[place]compared { return e.describeLogs(ctx, v) })
	if v.Fence().Kind == lineage.Rehearsal {
		unused = append(unused, deletedSince(v, logs(), last)...)
	}
	for _, in := range sources {
		written, err := e.catalogs.Written(ctx, in)
		if err != nil {
			return nil, err
		}
		// A restore of the whole cluster has compared every partition, and noted what it left.
		compared := last.Source != "" && slices.Contains(v.state.Replaces, in)
		seen := restoredAt
		if in.String() == last.Source {
			seen = last.Changed
		}
		switch {
		case written.After(seen) && !slices.Contains(idsOf(v.state.Incarnations), in):
			addf(&unused, "what another copy of the cluster has written to %s up to %s (remove that directory yourself to free its space)", in, timestamp(written))
		case written.After(seen):
			addf(&unused, "what another copy of the cluster has written to %s up to %s", in, timestamp(written))
		case slices.Contains(idsOf(v.state.Incarnations), in):
			if !compared {
				more, err := e.unusedRecords(ctx, v, in, restoredAt)
				if err != nil {
					return nil, err
				}
				unused = append(unused, more...)
			}
			if unused, err = e.appendDropped(ctx, unused, v, logs(), in, compared); err != nil {
				return nil, err
			}
		}
	}
	return unused, nil
}

// deletedSince describes the restored records that a rehearsal has deleted.
func deletedSince(v *view, leaders map[place]compared, last TierRestored) (list []string) {
	for _, p := range last.Partitions {
		t, exists := v.Topic(p.Topic)
		if p.End > p.Start && (!exists || int64(leaders[place{t.ID, p.Partition}].Start) > p.Start) {
			addf(&list, "the records of %s-%d that were deleted in this rehearsal", p.Topic, p.Partition)
		}
	}
	return list
}

func (e *env) unusedRecords(ctx context.Context, v *view, in tiered.IncarnationID, restoredAt time.Time) (unused []string, err error) {
	dirs, err := e.tier.List(ctx, in.String())
	for _, dir := range dirs {
		t, valid := v.topicNamed(dir.Name)
		if t == nil {
			if valid {
				addf(&unused, "the topic in %s/%s", in, dir.Name)
			}
			continue
		}
		for index := range int32(len(t.Partitions)) {
			p := place{t.ID, index}.in(t.Name, false)
			if end, err := e.tier.Diverged(ctx, p, in, restoredAt.UnixMilli()); err != nil {
				return nil, err
			} else if end > 0 {
				addf(&unused, "newer records of %s, up to offset %d", p.Name, end-1)
			}
		}
	}
	return unused, err
}

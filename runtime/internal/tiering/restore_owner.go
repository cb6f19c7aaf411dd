package tiering

import (
	"cmp"
	"context"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/lineage"
)

const watchStep = "watching the store for a sign of life of the original"

// checkOriginal keeps a restore from displacing a live owner. One that the operator has asked for
// becomes a rehearsal. Disks that were only started may be production's, so they are fenced instead.
func (r *restorer) checkOriginal(ctx context.Context) error {
	v := r.before
	rehearsing := v.Fence().Kind == lineage.Rehearsal
	if r.Rehearse && !r.Whole && !rehearsing {
		return refusal("a rehearsal restores the whole cluster, into empty nodes")
	}
	if r.Rehearse = r.Rehearse || rehearsing; !r.displaces() {
		return nil
	}
	r.show(watchStep, 0)
	alive, err := r.liveOwner(ctx, r.source.claims, r.source.claim.SameSite, false)
	switch {
	case err != nil:
		return err
	case alive == 0:
		return r.checkUnchanged(ctx)
	case v.order != nil:
	case r.automatic && !v.branched():
		r.Log.Error("fencing the cluster", "why", cloneFence(alive).Why)
		return cmp.Or(r.controller().SetFence(ctx, cloneFence(alive)), errUpToDate)
	case v.Fence().Kind == lineage.Superseded && v.Fence() != cloneFence(alive), r.catchesUp() && r.genuine.Load():
		return refusal("the cluster that has replaced this one is running, and writes to %s; stop that first, use it, or pass --rehearse", alive)
	}
	r.Rehearse = true
	addf(&r.report.Notes, "the original is running, and writes to %s, so this is a rehearsal", alive)
	return nil
}

// displaces reports whether this attempt is about to make a new claim.
func (r *restorer) displaces() bool {
	claimed := r.before.order != nil && clusterIn(r.source.family, r.before.state.current().ID).Dir != 0
	return r.Whole && !r.Rehearse && !r.DryRun && !claimed
}

// checkUnchanged begins the restore again if the source has stopped or started since it was read,
// or another restore has begun.
func (r *restorer) checkUnchanged(ctx context.Context) error {
	if !r.displaces() {
		return nil
	}
	all, err := r.catalogs.Clusters(ctx)
	for _, c := range familyOf(all, r.source.claim) {
		if was := clusterIn(r.source.family, c.Dir); was.Dir == 0 || !was.Written.Equal(c.Written) {
			return controller.ErrObjectChanged
		}
	}
	return err
}

// successorFence is what the restored cluster gets if another site has become the primary.
func (r *restorer) successorFence() lineage.Fence {
	if !r.Whole {
		return lineage.Fence{}
	}
	c := r.source.claim
	if c.Lineage = r.source.Lineage; r.Generation == "" {
		c.Lineage = r.before.lineage
	}
	return c.SuccessorFence(r.source.claims)
}

// claimStore has the copies that the restore replaces fence themselves, and later ones see that it runs.
func (r *restorer) claimStore(ctx context.Context) error {
	if f := r.successorFence(); f.Set() {
		if err := r.controller().SetFence(ctx, f); err != nil { // it follows the restore's
			return err
		}
	}
	r.guard.disks.setGenuine()
	if err := r.catalogs.PutOrigin(ctx, r.view().claim()); err != nil {
		return err
	}
	return r.guard.reportPaused(ctx)
}

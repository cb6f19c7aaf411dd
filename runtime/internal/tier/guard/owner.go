package guard

import (
	"context"
	"fmt"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/ownership"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/runtime/internal/tier/catalog"
	"github.com/sluicehq/sluice/runtime/internal/tier/retry"
)

// LiveOwner returns the directory of a rival that may not be displaced, or 0.
func (g *Guard) LiveOwner(ctx context.Context, all []ownership.Claim, rival func(ownership.Claim) bool, force bool) (tierstore.IncarnationID, error) {
	for _, c := range all {
		if !rival(c) || !c.Current(all) || ownership.MayDisplace(ownership.Undecided, force) {
			continue
		}
		if owner, err := g.Catalogs.Liveness(ctx, c.Dir); !ownership.MayDisplace(owner, force) {
			return c.Dir, err
		}
	}
	return 0, nil
}

// CheckPrimaryGone fails if the store shows that another primary with the lineage l runs.
// A store that does not answer shows nothing: it may have been lost with that primary.
func (g *Guard) CheckPrimaryGone(ctx context.Context, l lineage.Lineage) error {
	primary, own := ownership.Claim{Lineage: l}, g.Cluster.View().State.Current().ID
	var alive tierstore.IncarnationID
	err := g.Silence.Await(ctx, admitTimeout, func(ctx context.Context) error {
		var all []catalog.Cluster
		err := backoff.Retry(ctx, retry.For(admitSilence), func() (err error) {
			all, err = g.Catalogs.Clusters(ctx)
			return err
		})
		if err == nil {
			alive, _ = g.LiveOwner(ctx, catalog.ClaimsOf(all), func(c ownership.Claim) bool { return c.Dir != own && c.Competes(primary) }, false)
		}
		return err
	})
	if err == nil && alive != 0 { // also if a look at its heartbeat has failed
		return fmt.Errorf("its heartbeats in the tier, in %s, are not known to have ended", alive)
	}
	return ctx.Err()
}

// Fence returns one that is set by the tier.
func Fence(kind lineage.FenceKind, format string, args ...any) lineage.Fence {
	return lineage.Fence{Kind: kind, By: ownership.ByTier, Why: fmt.Sprintf(format, args...)}
}

// CloneFence is for a cluster that shares its directory with another copy.
func CloneFence(in tierstore.IncarnationID) lineage.Fence {
	return Fence(lineage.Superseded, "another copy of these disks has written to %s in the tier. For a drill, run sluice restore --from-tier --rehearse here. "+
		"To go on here instead, stop the other copy, and see docs/operate/recover.md#a-fenced-cluster", in)
}

// fenceFor returns the fence that a verdict calls for, if any. in is the cluster's directory.
func fenceFor(verdict ownership.Verdict, in tierstore.IncarnationID) lineage.Fence {
	switch verdict.Action {
	case ownership.CatchUp:
		return Fence(lineage.Restoring, "the disks may be an old copy, and the cluster is catching up with the tier; sluice restore --from-tier shows the result")
	case ownership.YieldToWriter:
		return CloneFence(in)
	case ownership.YieldToCopy:
		return Fence(lineage.Superseded, "another copy of this cluster has replaced it, and has the directory %s in the tier. "+
			"If that copy is gone, continue from it with sluice restore --from-tier; if it was a drill, see docs/operate/recover.md#a-fenced-cluster", verdict.Copy.Dir)
	}
	return verdict.Fence
}

package adminserver

import (
	"context"
	"fmt"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/cluster/ownership"
	"github.com/sluicehq/sluice/runtime/admin"
)

// checkUnfence returns why fence cannot be lifted, or nil.
func checkUnfence(q admin.Unfence, fence admin.Fence) error {
	var next string
	switch {
	case fence.By == ownership.ByTier && fence.Kind != lineage.Restoring: // that one also waits for a store which is gone
		next = "the tier has set this fence, so run sluice restore --from-tier, or sluice restore --take-over-tier"
	case fence.By == broker.RehearsalFence().By:
		next = "a rehearsal cannot become the cluster, so restore again without --rehearse"
	case fence.By == linkapi.RehearsalKind:
		next = "a rehearsal cannot become the cluster"
	case !q.AcceptLoss:
		next = "if the other side is lost for good, pass --accept-loss to go on without what only it has"
	default:
		return nil
	}
	return fmt.Errorf("%w: %s; %s", admin.ErrBadConfig, fence, next)
}

func (s *Server) unfence(ctx context.Context, q admin.Unfence) (admin.Generation, error) {
	status, err := s.o.Cluster.Cluster()
	b := s.o.Broker()
	if err != nil || b == nil || !status.Fence.Set() {
		return status.Generation, err
	}
	if err := checkUnfence(q, status.Fence); err != nil {
		return admin.Generation{}, err
	}
	takeover := status.Fence.By == ownership.ByLink
	if takeover && !q.Force && s.o.Links != nil {
		if err := s.o.Links.CheckSuccessorGone(ctx); err != nil {
			return admin.Generation{}, fmt.Errorf("%w: the new primary may be running: %w; fail back with sluice link reverse, or fence it with --force", admin.ErrBadConfig, err)
		}
	}
	err = b.Catalog.Controller().BeginGeneration(ctx, controller.NewGeneration{Cause: lineage.Recovery, Takeover: takeover}, &admin.Fence{})
	return b.Catalog.Controller().Image().Lineage().Current(), err
}

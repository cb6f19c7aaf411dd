package admin

import (
	"context"
	"fmt"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/cluster/ownership"
)

type (
	// Generation is a stretch of a cluster's history without a restore, failover or forced recovery.
	Generation = lineage.Generation
	// Fence keeps a cluster from acting as the current one.
	Fence = lineage.Fence
)

// CauseFenced is the cause of the NodeProblem that each node of a fenced cluster has.
const CauseFenced = "cluster_fenced"

// Unfence asks to lift a fence whose cause is gone for good.
type Unfence struct {
	// AcceptLoss gives up what only the other side has. Without it the request is refused.
	AcceptLoss bool `json:"acceptLoss"`
	// Force allows it although the standby that has taken over is running, which is then fenced.
	Force bool `json:"force,omitempty"`
}

// check returns why fence cannot be lifted, or nil.
func (q Unfence) check(fence Fence) error {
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
	return fmt.Errorf("%w: %s; %s", ErrBadConfig, fence, next)
}

func (s *Server) unfence(ctx context.Context, q Unfence) (Generation, error) {
	status, err := s.node.Cluster.Cluster()
	b := s.node.Broker()
	if err != nil || b == nil || !status.Fence.Set() {
		return status.Generation, err
	}
	if err := q.check(status.Fence); err != nil {
		return Generation{}, err
	}
	takeover := status.Fence.By == ownership.ByLink
	if takeover && !q.Force && s.o.Links != nil {
		if err := s.o.Links.CheckSuccessorGone(ctx); err != nil {
			return Generation{}, fmt.Errorf("%w: the new primary may be running: %w; fail back with sluice link reverse, or fence it with --force", ErrBadConfig, err)
		}
	}
	err = b.Controller().BeginGeneration(ctx, controller.NewGeneration{Cause: lineage.Recovery, Takeover: takeover}, &Fence{})
	return b.Controller().Image().Lineage().Current(), err
}

// Unfence lifts the cluster's fence, if it has one, and returns the generation in which it goes on.
func (c *Client) Unfence(ctx context.Context, q Unfence) (Generation, error) {
	return post[Generation](ctx, c, "/api/v1/cluster/unfence", q)
}

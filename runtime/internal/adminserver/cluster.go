package adminserver

import (
	"context"
	"fmt"
	"net/http"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/cluster/ownership"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

// Clustered is what the API shows and changes of all nodes together. Every node
// can be asked.
type Clustered interface {
	// Cluster is a snapshot of what this node knows of the others.
	Cluster() (admin.ClusterStatus, error)
	// Drain has a node hand over what it leads, or takes that back. With Remove
	// everything leaves it, and then the node itself.
	Drain(ctx context.Context, d admin.DrainNode) error
	// Move puts replicas of partitions on other nodes.
	Move(ctx context.Context, moves []admin.Move) error
	// Balance spreads replicas and leaders evenly; the answer is what moves.
	Balance(ctx context.Context, dryRun bool) ([]admin.Move, error)
	// ScaleReplicas gives all partitions of a topic so many replicas.
	ScaleReplicas(ctx context.Context, s admin.ScaleReplicas) error
	// Throttle limits the rate of all reassignments.
	Throttle(ctx context.Context, t admin.Throttle) error
}

func (s *Server) cluster(w http.ResponseWriter, r *http.Request) {
	c, err := s.o.Cluster.Cluster()
	if err == nil && r.URL.Query().Has("confirm") && len(c.Nodes) > 1 && len(c.StopBlockers()) == 0 {
		c.Unconfirmed = unconfirmed(r.Context(), s.o.Peers, c.Epoch)
	}
	conclude(w, c, err)
}

func (s *Server) clusterBalance(ctx context.Context, b admin.Balancing) ([]admin.Move, error) {
	return s.o.Cluster.Balance(ctx, b.DryRun)
}

// drain refuses to remove a node that has the only copy of events, unless they are abandoned.
func (s *Server) drain(ctx context.Context, d admin.DrainNode) error {
	if d.Remove && !d.Abandon && !d.Off {
		if events := onlyCopyOn(ctx, s.o.Peers, d.Node); events != "" {
			return fmt.Errorf("%w: node %s has the only copy of %s, or set abandon to leave them behind", admin.ErrBadConfig, d.Node, events)
		}
	}
	return s.o.Cluster.Drain(ctx, d)
}

// onlyCopyOn names dead letters or stranded events of a node, which are not replicated, and the
// remedy. It returns "" also for a node that does not answer: a dead one must be removable.
func onlyCopyOn(ctx context.Context, peers *peerhttp.Network, node string) string {
	member, err := peers.Find(node)
	if err != nil {
		return ""
	}
	request := peerhttp.Request{Caller: peerhttp.AsNode, Path: "/api/v1/status"}
	status := peerhttp.AskEach[admin.Status](ctx, peers, []peerhttp.Member{member}, askNodesMax, request)[0].Value
	for _, q := range status.DeadLetterQueues {
		if q.Letters > 0 || q.Error != "" {
			return fmt.Sprintf("the dead letters of %s; redrive or purge them", q.Name)
		}
	}
	if len(status.Stranded) > 0 {
		return status.Stranded[0] + "; deploy the agent on it again to deliver them"
	}
	return ""
}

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

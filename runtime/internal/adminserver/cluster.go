package adminserver

import (
	"context"
	"net/http"
	"time"

	"github.com/sluicehq/sluice/runtime/admin"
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
	if withheld := s.withheld.Load(); withheld != nil && fromEarlierClient(r) {
		withheld.explain(&c, time.Now())
	}
	conclude(w, c, err)
}

func (s *Server) clusterBalance(ctx context.Context, b admin.Balancing) ([]admin.Move, error) {
	moves, err := s.o.Cluster.Balance(ctx, b.DryRun)
	if moves == nil {
		moves = []admin.Move{}
	}
	return moves, err
}

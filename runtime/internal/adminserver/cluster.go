package adminserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/cluster/ownership"
	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

// Clustered is what the API shows and changes of all nodes together. Every node
// can be asked.
type Clustered interface {
	// Cluster is a snapshot of what this node knows of the others.
	Cluster() (admin.ClusterStatus, error)
	// Drain has a node transfer its leaderships, or takes that back. With Remove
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

const (
	// confirmTimeout is how long the other nodes have to answer, and to learn what this one knows.
	confirmTimeout = 3 * time.Second
	confirmRetry   = 100 * time.Millisecond
)

// unconfirmed asks every node whether it agrees that the next may stop. One node's view is not
// enough: it misses a kill for a second, and never shows that another is starting or stopping.
func unconfirmed(ctx context.Context, peers *peerhttp.Network, epoch int64) []string {
	request := peerhttp.Request{Caller: peerhttp.AsNode, Path: "/api/v1/cluster"}
	members := peers.Members()
	for end := time.Now().Add(confirmTimeout); ; time.Sleep(confirmRetry) {
		var list []string
		final := false
		for _, reply := range peerhttp.AskEach[admin.ClusterStatus](ctx, peers, members, confirmTimeout, request) {
			if why := objection(reply, epoch); why != "" {
				list = append(list, why)
				final = final || reply.Err != nil || reply.Value.Stopping
			}
		}
		if len(list) == 0 || final || time.Now().After(end) {
			return list
		}
	}
}

// objection says why a node's answer does not let the next node stop; "" if it does.
func objection(reply peerhttp.Reply[admin.ClusterStatus], epoch int64) string {
	name, view := reply.Node.Name, reply.Value
	switch {
	case errors.Is(reply.Err, peerhttp.ErrUnreachable):
		return fmt.Sprintf("node %s does not answer: it is down, starting or stopping", name)
	case reply.Err != nil:
		return fmt.Sprintf("on node %s, %v", name, reply.Err)
	case view.NoLease && !view.Stopping:
		return fmt.Sprintf("node %s has no answer from the controller yet", name)
	case view.Epoch < epoch:
		return fmt.Sprintf("node %s has not caught up with the metadata", name)
	}
	// Each node speaks for itself: what it has heard of the others' problems may be stale.
	view.Nodes = slices.DeleteFunc(view.Nodes, func(n admin.ClusterNode) bool { return n.Number != reply.Node.ID })
	if blockers := view.StopBlockers(); len(blockers) > 0 {
		return fmt.Sprintf("%s (reported by %s)", blockers[0], name)
	}
	return ""
}

// showBrokerIDs returns v with broker ids in place of node numbers; see package brokerid.
// Only a cluster that has a broker 0 pays for the copy.
func (o *Options) showBrokerIDs(v any) any {
	b := o.Broker()
	if b == nil {
		return v
	}
	image := b.Catalog.Controller().Image()
	if zero, _ := image.Broker(brokerid.Zero); !zero.Zero && b.Catalog.Node() != brokerid.Zero {
		return v
	}
	return brokerid.InFields(v, image.BrokerID)
}

// withBrokerIDs is showBrokerIDs for an answer, unless a node reads it for its own use.
func withBrokerIDs(w http.ResponseWriter, v any) any {
	if w, ok := w.(*response); ok && !w.forNode {
		return w.server.o.showBrokerIDs(v)
	}
	return v
}

const (
	quorumPath = "/api/v1/cluster/quorum"
	// quorumTimeout is how long the leader of the metadata may take to answer.
	quorumTimeout = 5 * time.Second
)

// Quorum is what Kafka's DescribeQuorum tells, which a node without a client listener cannot be asked.
type Quorum struct {
	ClusterID string `json:"clusterId"` // as Kafka clients see it
	// Listeners is that line of the answering node's server.properties or variables.
	Listeners     string         `json:"listeners,omitempty"`
	Leader        int32          `json:"leader" broker:"id"`
	LeaderEpoch   int32          `json:"leaderEpoch"`
	HighWatermark int64          `json:"highWatermark"`
	Members       []QuorumMember `json:"members"`
}

// QuorumMember is a replica of the metadata log. A number that is unknown is -1.
type QuorumMember struct {
	ID             int32 `json:"id" broker:"id"`
	Voter          bool  `json:"voter"`
	LogEndOffset   int64 `json:"logEndOffset"`
	LastFetchMs    int64 `json:"lastFetchMs"`    // since the epoch
	LastCaughtUpMs int64 `json:"lastCaughtUpMs"` // since the epoch
}

func (s *Server) clusterQuorum(w http.ResponseWriter, r *http.Request) {
	q, err := s.quorum(r.Context())
	conclude(w, q, err)
}

func (s *Server) quorum(ctx context.Context) (Quorum, error) {
	cluster, err := s.o.Cluster.Cluster()
	b := s.o.Broker()
	if err != nil || b == nil {
		return Quorum{}, cmp.Or(err, fmt.Errorf("%w: this node has no broker", admin.ErrNotFound))
	}
	ctx, cancel := context.WithTimeout(ctx, quorumTimeout)
	defer cancel()
	state, err := b.Leaders.Quorum(ctx)
	if err != nil {
		return Quorum{}, admin.NewError("the quorum has no leader that answers; start a majority of the controllers", admin.ErrStarting)
	}
	q := Quorum{ClusterID: cluster.ID, Leader: state.Leader, LeaderEpoch: state.Epoch, HighWatermark: state.Committed}
	if kafkas := s.o.ServerProperties; kafkas != nil {
		q.ClusterID = cmp.Or(kafkas.ClusterID, q.ClusterID)
		if line := kafkas.Line("listeners"); line != nil {
			q.Listeners = line.Shown
		}
	}
	for _, m := range state.Members {
		q.Members = append(q.Members, QuorumMember{ID: m.Node, Voter: m.Votes, LogEndOffset: m.Has, LastFetchMs: m.HeardAt, LastCaughtUpMs: m.SyncedAt})
	}
	return q, nil
}

package adminserver

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/sluicehq/sluice/runtime/admin"
)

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

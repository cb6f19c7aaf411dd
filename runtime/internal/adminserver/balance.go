package adminserver

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/clusterstate"
	"github.com/sluicehq/sluice/runtime/internal/balance"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

const balancePath = "/api/v1/cluster/balance"

type balanceAPI struct{ *Server }

func (a balanceAPI) routes() []route {
	cancel := func(ctx context.Context, _ struct{}) (admin.BalanceStatus, error) { return a.o.Balancer.Cancel(ctx) }
	return []route{
		{"POST " + balancePath + "/plan", httpauth.Admin, toDescribeDisks, withBody(a.o.Balancer.Plan, concludeBalance)},
		{"POST " + balancePath + "/start", httpauth.Admin, toStartBalance, withBody(a.o.Balancer.Start, concludeBalance)},
		{"POST " + balancePath + "/cancel", httpauth.Admin, toReassign, withBody(cancel, concludeBalance)},
		{"GET " + balancePath + "/status", httpauth.Reader, toListMoves, a.status},
	}
}

func concludeBalance(w http.ResponseWriter, v any, err error) {
	switch {
	case errors.Is(err, balance.ErrRefused):
		err = admin.NewError(err.Error(), admin.ErrBadConfig)
	case errors.Is(err, balance.ErrUnsupported):
		err = admin.NewError(err.Error(), admin.ErrNotFound)
	}
	conclude(w, v, err)
}

// throttle sets the cluster's throttle, which then also holds for a running balance.
func (a balanceAPI) throttle(ctx context.Context, t admin.Throttle) error {
	if err := a.o.Cluster.Throttle(ctx, t); err != nil {
		return err
	}
	return a.o.Balancer.UseClusterThrottle(ctx)
}

func (a balanceAPI) status(w http.ResponseWriter, r *http.Request) {
	status, err := a.o.Balancer.Status()
	if len(status.Copying) > 0 {
		if snapshot, err := a.state.Snapshot(r.Context()); err == nil { // else the finished moves have to do
			addCopyProgress(&status, snapshot)
		}
	}
	concludeBalance(w, status, err)
}

// addCopyProgress adds what unfinished moves have copied, and names one that cannot catch up.
func addCopyProgress(status *admin.BalanceStatus, snapshot *clusterstate.Snapshot) {
	for _, m := range status.Copying {
		at := slices.IndexFunc(snapshot.Moves, func(s admin.MoveState) bool { return s.Topic == m.Topic && s.Partition == m.Partition })
		topic, known := snapshot.Topic(m.Topic)
		if at < 0 || !known {
			continue
		}
		status.CopiedBytes += int64(snapshot.Moves[at].Progress * float64(m.Bytes))
		growth := topic.Partitions[m.Partition].ByteRate * float64(m.NewReplicas())
		if limit := status.ThrottleBytesPerSecond; limit > 0 && growth >= float64(limit) && status.Reason == "" {
			status.Reason = fmt.Sprintf("%s-%d is written faster than the throttle lets it be copied; run sluice cluster balance with a higher --throttle", m.Topic, m.Partition)
		}
	}
}

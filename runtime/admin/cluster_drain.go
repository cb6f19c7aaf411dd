package admin

import (
	"context"
	"fmt"

	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

// The --abandon of earlier releases begins with a request that cannot be told from a plain removal.
const orAbandon = "or set abandon to leave them behind (if --abandon gets this answer, upgrade the sluice command or stop the node first)"

func (s *Server) clusterDrain(ctx context.Context, d DrainNode) error {
	if d.Remove && !d.Abandon && !d.Off {
		if err := refuseWithOnlyCopy(ctx, s.node.Peers, d.Node); err != nil {
			return err
		}
	}
	return s.node.Cluster.Drain(ctx, d)
}

// refuseWithOnlyCopy passes a node that does not answer: a dead one must be removable.
func refuseWithOnlyCopy(ctx context.Context, peers *peerhttp.Network, node string) error {
	var status Status
	if member, err := peers.Find(node); err == nil {
		request := peerhttp.Request{Caller: peerhttp.AsNode, Path: "/api/v1/status"}
		status = peerhttp.AskEach[Status](ctx, peers, []peerhttp.Member{member}, askNodesMax, request)[0].Value
	}
	for _, q := range status.DeadLetterQueues {
		if q.Letters > 0 || q.Error != "" {
			return fmt.Errorf("%w: node %s has the only copy of the dead letters of %s; redrive or purge them, %s", ErrBadConfig, node, q.Name, orAbandon)
		}
	}
	if len(status.Stranded) > 0 {
		return fmt.Errorf("%w: node %s has the only copy of %s; deploy the agent on it again to deliver them, %s", ErrBadConfig, node, status.Stranded[0], orAbandon)
	}
	return nil
}

package adminserver

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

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

package node

import (
	"context"
	"io"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/runtime/backup"
)

// markersWait is how long a backup in a cluster waits for transaction markers. A commit is
// acknowledged before its markers are written, and the coordinator that would write them
// again may be restored from a later backup, in which it has moved on.
const markersWait = time.Second

// Backup writes everything that the node has acknowledged to w, in the format that
// sluice restore reads. The node serves meanwhile. One backup runs at a time.
func (n *Node) Backup(ctx context.Context, w io.Writer) error {
	if b := n.Cluster.withOthers(); b != nil && b.Coordination.HasTxns() {
		if !backoff.Sleep(ctx, markersWait) {
			return ctx.Err()
		}
	}
	return backup.Write(w, n.env.store, n.env.Config.Dir, backup.Header{Node: n.env.Config.Name, Version: n.env.Version})
}

package cluster

import (
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/runtime/admin"
)

// LeftOutError is a balance that has made the moves it could, but is incomplete for a reason other
// than a disk: a node is down or drained, say, or a reassignment is stuck.
type LeftOutError struct{ error }

// awaitBalance waits for the moves that were started, and balances again until nothing moves:
// a pass leaves out partitions that are being moved, and those for which there is no space yet.
// A stuck move delays no pass. It is waited for last, and only if this balance started it.
func awaitBalance(cmd *cobra.Command, c *admin.Client, wait time.Duration, started []admin.Move) (moved int, err error) {
	deadline := time.Now().Add(wait)
	own := map[string]bool{}
	isOwn := func(m admin.Move) bool { return own[m.String()] }
	for {
		moved += len(started)
		for _, m := range started {
			own[m.String()] = true
		}
		var last admin.ClusterStatus
		err := awaitMoves(cmd, c, wait, "balance", func(s admin.ClusterStatus) (int, bool) {
			last = s
			return len(s.Moves), advancing(s) == nil && (len(started) > 0 || !slices.ContainsFunc(s.Moves, isOwn))
		})
		if err != nil || wait == 0 {
			return moved, err
		}
		started, err = c.Balance(cmd.Context(), false)
		if err == nil && len(started) == 0 {
			err = leftOutNode(last.Nodes)
		}
		if err != nil {
			return moved, fmt.Errorf("balance: incomplete after %s moved: %w", plural.Count(moved, "partition"), err)
		}
		if len(started) == 0 && !slices.ContainsFunc(last.Moves, isOwn) {
			if len(last.Moves) > 0 {
				return moved, LeftOutError{fmt.Errorf("balance: incomplete after %s moved: partitions with another reassignment are left out%s",
					plural.Count(moved, "partition"), unfinished(last))}
			}
			return moved, nil
		}
		if wait = time.Until(deadline).Round(time.Second); wait <= 0 {
			return moved, fmt.Errorf("balance: --wait is over with %s left; sluice cluster info shows the progress%s",
				plural.Count(len(started)+len(last.Moves), "partition"), unfinished(last))
		}
	}
}

// leftOutNode names a node that balancing passes over, unless it is drained or leaving and has no replicas.
func leftOutNode(nodes []admin.ClusterNode) error {
	for _, n := range nodes {
		switch {
		case n.State == "gone" || n.ControllerOnly || n.Leaving && n.Replicas == 0:
		case n.State == "fenced" || !n.Reached:
			return LeftOutError{fmt.Errorf("node %s is down, so it and its partitions are left out; bring it back or remove it, and balance again", n.Name)}
		case n.State == "draining" && n.Replicas > 0:
			return LeftOutError{fmt.Errorf("node %s is draining, so it and its partitions are left out; bring it back or remove it, and balance again", n.Name)}
		case n.State == "alive" && n.DiskFull != nil:
			return fmt.Errorf("node %s was left out because its disk is full: %s", n.Name, n.DiskFull)
		}
	}
	return nil
}

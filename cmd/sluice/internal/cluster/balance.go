package cluster

import (
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/internal/plural"
	"github.com/sluicehq/sluice/runtime/admin"
)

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
			err = leftOutAsFull(last.Nodes)
		}
		if err != nil {
			return moved, fmt.Errorf("balance: incomplete after %s moved: %w", plural.Count(moved, "partition"), err)
		}
		if len(started) == 0 && !slices.ContainsFunc(last.Moves, isOwn) {
			for _, line := range stuckLines(last) {
				_, _ = fmt.Fprintln(cmd.ErrOrStderr(), "warning: left out as", line)
			}
			return moved, nil
		}
		if wait = time.Until(deadline).Round(time.Second); wait <= 0 {
			return moved, fmt.Errorf("balance: --wait is over with %s left; sluice cluster info shows the progress%s",
				plural.Count(len(started)+len(last.Moves), "partition"), unfinished(last))
		}
	}
}

// leftOutAsFull names a node that balancing passes over because its disk is full.
func leftOutAsFull(nodes []admin.ClusterNode) error {
	at := slices.IndexFunc(nodes, func(n admin.ClusterNode) bool { return n.DiskFull != nil && n.State == "alive" && !n.ControllerOnly })
	if at < 0 {
		return nil
	}
	return fmt.Errorf("node %s was left out because its disk is full: %s", nodes[at].Name, nodes[at].DiskFull)
}

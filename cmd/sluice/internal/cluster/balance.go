package cluster

import (
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/runtime/admin"
)

// awaitBalance waits for the moves that were started, and balances again until nothing moves:
// a pass leaves out partitions that are being moved, and those for which there is no space yet.
func awaitBalance(cmd *cobra.Command, c *admin.Client, wait time.Duration, started int) (moved int, err error) {
	deadline := time.Now().Add(wait)
	for moved = started; ; moved += started {
		var nodes []admin.ClusterNode
		err := awaitMoves(cmd, c, wait, "balance", func(s admin.ClusterStatus) (int, bool) {
			nodes = s.Nodes
			return len(s.Moves), len(s.Moves) == 0
		})
		if err != nil || wait == 0 {
			return moved, err
		}
		moves, err := c.Balance(cmd.Context(), false)
		if err == nil && len(moves) == 0 {
			err = leftOutAsFull(nodes)
		}
		if err != nil {
			return moved, fmt.Errorf("balance: incomplete after %s moved: %w", cli.Plural(moved, "partition"), err)
		}
		if started = len(moves); started == 0 {
			return moved, nil
		}
		if wait = time.Until(deadline).Round(time.Second); wait <= 0 {
			return moved, fmt.Errorf("balance: --wait is over with %s left; sluice cluster info shows the progress", cli.Plural(started, "partition"))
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

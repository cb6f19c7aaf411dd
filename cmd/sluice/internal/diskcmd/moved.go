package diskcmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/runtime/node"
)

func newMoved() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "moved DIR",
		Short: "Declare a copy of a stopped node's main directory to be the node itself",
		Long: `Run it after the copy and before the first start on DIR, and never start the original again.
Without it the node takes DIR for a copy that may be old: it waits for the other nodes, and a tier
treats it as a restore. The start still checks that DIR is complete. A data disk needs no such step.`,
		Example: `  sluice disk moved /mnt/new/sluice
  sluice disk moved /mnt/new/sluice --after-crash`,
		Args: cobra.ExactArgs(1),
	}
	form := cli.WithOutput(cmd, "table", "json")
	afterCrash := cmd.Flags().Bool("after-crash", false, "accept a copy of a node that had crashed or failed, and has not run since")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := node.ConfirmMove(args[0], *afterCrash); err != nil {
			return fmt.Errorf("declare %s moved: %w", args[0], err)
		}
		return cli.Did(cmd, *form, map[string]string{"dir": args[0]}, "%s is the node's main directory now; start the node on it, and never on the original", args[0])
	}
	return cmd
}

package main

import (
	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/nodeflags"
	"github.com/sluicehq/sluice/runtime/admin"
)

func newClusterUnfence() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "unfence --accept-loss",
		Short: "Make a fenced cluster writable again after its successor is lost",
		Long: `A cluster that has learned of a newer copy of itself takes no writes and runs no topologies.
If that copy is permanently lost, this lifts the fence and begins a new generation. What only
the copy had is lost. While it is seen to run, the command is refused: fail back instead.

Without --accept-loss it only says why the cluster is fenced.`,
		Example: `  sluice cluster unfence
  sluice cluster unfence --accept-loss`,
		Args: cobra.NoArgs,
	}
	form, client := cli.WithOutput(cmd), nodeflags.WithServer(cmd)
	accept := cmd.Flags().Bool("accept-loss", false, "continue without the data that only the newer copy had")
	force := cmd.Flags().Bool("force", false, "fence the newer copy although it is running")
	cmd.RunE = nodeflags.Connected(client, func(c *admin.Client, _ []string) error {
		generation, err := c.Unfence(cmd.Context(), admin.Unfence{AcceptLoss: *accept, Force: *force})
		if err != nil {
			return err
		}
		return cli.Did(cmd, *form, generation, "the cluster is not fenced, and is in %s", generation)
	})
	return cmd
}

package main

import (
	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/datadir"
)

func newRepair() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "repair DIR --accept-loss",
		Short: "Go on with a damaged store from what is left of it",
		Long: `Repair says what is in doubt in the store in DIR and, with --accept-loss, makes it one that
opens again. What it replaces is kept beside it. A store that is whole is left alone. The
node must be stopped.`,
		Example: `  sluice repair /var/lib/sluice
  sluice repair /var/lib/sluice --accept-loss`,
		Args: cobra.ExactArgs(1),
	}
	form := cli.WithOutput(cmd)
	accept := cmd.Flags().Bool("accept-loss", false, "what is in doubt may be gone")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return datadir.Repair(cmd, *form, args[0], *accept)
	}
	return cmd
}

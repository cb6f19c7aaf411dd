package main

import (
	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/datadir"
	"github.com/sluicehq/sluice/internal/storedir"
)

func newCheck() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "check DIR",
		Short: "Verify every record in a stopped node's data directory",
		Long: `Reads every batch in the data directory DIR and verifies its checksum. It changes nothing.
The node must be stopped. It reads and lists the data disks too, and names the logs and offsets
that need a missing one.

If the store is damaged, it lists the records that may be lost and exits with 74. It also
lists offset gaps, which are not damage: they come from an earlier repair, or from a machine
crash under a --flush policy other than always. Nor are the unreadable lines that it counts
in the dead-letter queues.`,
		Example: `  sluice check /var/lib/sluice
  sluice check ~/.flume/sluice/a1 -o json`,
		Args: cobra.ExactArgs(1),
	}
	form := cli.WithOutput(cmd)
	datadir.WithKeyFile(cmd)
	datadir.WithDisks(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return datadir.Check(cmd, *form, storedir.Follow(args[0]))
	}
	return cmd
}

package main

import (
	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/datadir"
)

func newCheck() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "check DIR",
		Short: "Read a whole store and say whether everything that was promised is there",
		Long: `Check reads every batch of the store in DIR and its checksum, and changes nothing. The node
must be stopped. With damage it exits with 74 and says exactly what is in doubt. Ranges without records
that are no damage (lost under a lazy flush policy when the machine stopped, or given up in a
repair) are named too.`,
		Example: `  sluice check /var/lib/sluice
  sluice check ~/.flume/sluice/a1 -o json`,
		Args: cobra.ExactArgs(1),
	}
	form := cli.WithOutput(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return datadir.Check(cmd, *form, args[0])
	}
	return cmd
}

package main

import (
	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/datadir"
	"github.com/sluicehq/sluice/internal/storedir"
)

func newRepair() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "repair DIR --accept-loss",
		Short: "Repair a damaged data directory, discarding what is lost",
		Long: `Lists the records in the data directory DIR that may be lost. With --accept-loss it rebuilds
the store from what is readable, so that the node can start again, and keeps the replaced
files. An undamaged store is not changed. The node must be stopped.

Damaged batches of a partition that has other replicas are kept, and the node replaces them
from those once it runs. If no replica has them intact, --truncate-replicas discards them.

Mount all data disks first. If one absent disk is the only damage, --accept-loss discards its
records, keeps those on the other disks, and removes it from the node. In any other case, each
lost disk must be named with --lost-disk. Replicas on it are truncated, and fetched again.`,
		Example: `  sluice repair /var/lib/sluice
  sluice repair /var/lib/sluice --accept-loss`,
		Args: cobra.ExactArgs(1),
	}
	form := cli.WithOutput(cmd)
	datadir.WithKeyFile(cmd)
	datadir.WithDisks(cmd)
	accept := cmd.Flags().Bool("accept-loss", false, "repair the store, discarding the records that are possibly lost")
	truncate := cmd.Flags().Bool("truncate-replicas", false, "also truncate replicated partitions at their first damaged batch")
	lost := cmd.Flags().StringSlice("lost-disk", nil, "an offline data disk that is lost for good; repeat the flag for several")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return datadir.Repair(cmd, *form, storedir.Follow(args[0]), *accept, *truncate, *lost)
	}
	return cmd
}

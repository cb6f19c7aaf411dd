package main

import (
	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/datadir"
	"github.com/sluicehq/sluice/internal/storedir"
)

func newBackup() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "backup DIR FILE",
		Short: "Back up a running or stopped node to one checksummed file",
		Long: `Writes everything the node in DIR has acknowledged to the new file FILE ("-" for standard
output): topics, configs, group offsets, transactions, deployed topologies, file channels and
dead letters. A running node keeps serving during the backup. The file has the records of all
its disks; while a partition's disk is offline, the backup fails with exit code 74.

Run it on the node's machine, as the node's user. In a cluster, back up every node at about
the same time. To restore, use sluice restore.

The backup of an encrypted node is encrypted. The key file is needed only if the node is stopped.`,
		Example: `  sluice backup /var/lib/sluice /backups/n1.backup
  sluice backup ~/.flume/sluice/a1 /backups/a1.backup -o json`,
		Args: cobra.ExactArgs(2),
	}
	form := cli.WithOutput(cmd)
	datadir.WithKeyFile(cmd)
	datadir.WithDisks(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return datadir.Backup(cmd, *form, storedir.Follow(args[0]), args[1], thisBuild().Version)
	}
	return cmd
}

package main

import (
	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/datadir"
)

func newBackup() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "backup DIR FILE",
		Short: "Copy a node, running or stopped, into one checksummed file",
		Long: `Backup writes everything that the node with the data directory DIR has acknowledged into the new
file FILE, or to standard output if FILE is "-": topics, configs, group offsets, transactions, deployed
topologies, file channels and dead letters. A running node keeps serving meanwhile.

Run it on the node's machine, as the node's user. In a cluster, run it on every node at about the same
time. sluice restore brings a backup back.`,
		Example: `  sluice backup /var/lib/sluice /backups/n1.backup
  sluice backup ~/.flume/sluice/a1 /backups/a1.backup -o json`,
		Args: cobra.ExactArgs(2),
	}
	form := cli.WithOutput(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return datadir.Backup(cmd, *form, args[0], args[1], version)
	}
	return cmd
}

package main

import (
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cluster"
	"github.com/sluicehq/sluice/cmd/sluice/internal/datadir"
	"github.com/sluicehq/sluice/cmd/sluice/internal/nodeflags"
	"github.com/sluicehq/sluice/internal/storedir"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/backup"
)

func newRestore() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "restore {FILE... DIR | --from-tier}",
		Short: "Restore a backup into a new data directory, or a cluster from the tier",
		Long: `Restores the backup FILE ("-" for standard input) into DIR, which must be new or empty. A
truncated or damaged backup is refused with exit code 74. Run it as the node's user, then
start the node under its old name. Of several backups of the node it takes the newest.
With --disk it spreads the partitions over DIR and those directories, whatever the node had.

With --rehearse the node serves its topics, but runs no topologies, changes nothing outside
its directory, and connects only to nodes that were restored with --rehearse too.

Restored records keep their offsets. New records follow a gap, because consumers may remember
offsets that were assigned after the backup. Each partition's peak rate sizes its gap. There is
none if empty nodes restore from a tier that proves where the old log ended.

If a whole cluster is lost, restore every node from its own backup and start them all. A
single node that is restored into a running cluster catches up with the others.

--check takes one backup of each node, and names the partitions that none of them holds, as
when one moved between two backups. It exits with 1 if something is missing.

An encrypted backup needs its key file, and the new directory is encrypted with that file's
active key. --encrypt and --decrypt convert between plain and encrypted data.

--from-tier needs no file. Start nodes with the lost cluster's --tier, empty or from older
disks: it takes the newest of both, reports what is lost or unknown, and exits with 1 if
something is known to be lost. Beside a running original it is a rehearsal. With --topics it
restores those into a running cluster, also deleted ones. The old cluster's files are only
read, until --take-over-tier lets the new one delete them. See docs/operate/recover.md.`,
		Example: `  sluice restore /backups/n1.backup /var/lib/sluice
  sluice restore --from-tier`,
	}
	form := cli.WithOutput(cmd)
	datadir.WithKeyFile(cmd)
	dryRun := cmd.Flags().Bool("dry-run", false, "only verify the backup's checksums, without DIR; for the tier, only say what would happen")
	check := cmd.Flags().Bool("check", false, "take the arguments as the backups of all nodes of a cluster, and name what they lack")
	fromTier := cmd.Flags().Bool("from-tier", false, "restore from the tier of the running node that --server names")
	source := cmd.Flags().String("source", "", "with --from-tier, the cluster's directory in the tier, if there are several")
	takeOver := cmd.Flags().Bool("take-over-tier", false, "let the restored cluster delete the tiered files that it has inherited; refused while the original runs")
	topics := cmd.Flags().StringSlice("topics", nil, "with --from-tier, restore only these topics, by name or id, into the running cluster")
	acceptLoss := cmd.Flags().Bool("accept-loss", false, "with --from-tier or --take-over-tier, continue although the tier has records that the cluster will lack")
	replace := cmd.Flags().Bool("replace-existing", false, "with --from-tier, delete the topics that have the name of a restored one, with their records")
	force := cmd.Flags().Bool("force", false, "with --take-over-tier, fence the original although it is running")
	yes := cmd.Flags().Bool("yes", false, "confirm --take-over-tier")
	client := nodeflags.WithServer(cmd)
	cmd.MarkFlagsMutuallyExclusive("from-tier", "take-over-tier", "check")
	var o backup.RestoreOptions
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if cmd.Flags().Changed("topics") && (!*fromTier || len(*topics) == 0) {
			return errors.New("--topics needs --from-tier and at least one topic; for a topic in a backup file, see docs/operate/recover.md#bring-back-a-deleted-topic")
		}
		if *force && !*takeOver {
			return errors.New("--force needs --take-over-tier; to replace a running cluster, restore first, and then take over")
		}
		if o.OffsetGap != nil && (o.KeepOffsets || *takeOver || *check) {
			return errors.New("--offset-gap cannot be combined with --keep-offsets, --take-over-tier or --check")
		}
		if len(o.Disks) > 0 && (*fromTier || *takeOver || *check) {
			return errors.New("--disk cannot be combined with --from-tier, --take-over-tier or --check; give it to sluice serve")
		}
		if slices.Contains(o.Disks, "") {
			return errors.New("--disk has an empty path")
		}
		if *replace && !*fromTier {
			return errors.New("--replace-existing needs --from-tier")
		}
		if *fromTier || *takeOver {
			return cobra.ExactArgs(0)(cmd, args)
		}
		return cobra.MinimumNArgs(1)(cmd, args)
	}
	cmd.Flags().StringSliceVar(&o.Disks, "disk", nil, "a new or empty directory on another disk, for partitions; repeat the flag for several")
	cmd.Flags().BoolVar(&o.Rehearse, "rehearse", false, "restore a copy that runs no topologies and changes nothing outside its disks")
	cmd.Flags().BoolVar(&o.Encrypt, "encrypt", false, "restore a plain backup into an encrypted data directory")
	cmd.Flags().BoolVar(&o.Decrypt, "decrypt", false, "restore into a plain data directory although a key file is given")
	cmd.Flags().BoolVar(&o.KeepOffsets, "keep-offsets", false, "leave no offset gap; only for a standalone node that accepted no writes after the backup, or a tier that has every record")
	cli.WithOffsetGap(cmd, &o.OffsetGap)
	cmd.MarkFlagsMutuallyExclusive("rehearse", "take-over-tier")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *fromTier || *takeOver {
			c, err := client()
			switch {
			case err != nil:
				return err
			case *takeOver:
				return cluster.TakeOverTier(cmd, c, *form, admin.TierTakeOver{Confirm: *yes && !*dryRun, AcceptLoss: *acceptLoss, Force: *force}, *dryRun)
			}
			return cluster.RestoreFromTier(cmd, c, *form, admin.TierRestore{
				ReplaceExisting: *replace,
				Source:          *source, DryRun: *dryRun, KeepOffsets: o.KeepOffsets, OffsetGap: o.OffsetGap, Topics: *topics, Rehearse: o.Rehearse, AcceptLoss: *acceptLoss,
			})
		}
		if *check {
			return datadir.CheckBackups(cmd, *form, args)
		}
		args[len(args)-1] = storedir.Follow(args[len(args)-1])
		return datadir.Restore(cmd, *form, args, *dryRun, o)
	}
	return cmd
}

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

package main

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/runtime/backup"
)

func newRestore() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "restore FILE DIR",
		Short: "Make a data directory from a backup",
		Long: `Restore turns the backup FILE ("-" for standard input) into the data directory DIR, which must be new
or empty. A truncated or damaged backup is refused with exit code 74. Run it as the node's user, then start
the node under its old name.

Restored records keep their offsets. New records get offsets far beyond them, because consumers may
remember offsets that were assigned after the backup.

If a whole cluster is lost, restore every node from its own backup and start them all. A single node that
is restored into a running cluster catches up with the others.`,
		Example: `  sluice restore /backups/n1.backup /var/lib/sluice
  sluice restore /backups/n1.backup --dry-run`,
		Args: cobra.RangeArgs(1, 2),
	}
	form := cli.WithOutput(cmd)
	dryRun := cmd.Flags().Bool("dry-run", false, "only verify the backup's checksums; DIR is not needed")
	keep := cmd.Flags().Bool("keep-offsets", false, "leave no gap in the offsets: for a standalone node that took no writes after the backup")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		result := backupJSON{File: args[0]}
		if !*dryRun {
			if len(args) < 2 || args[1] == "" {
				return &cli.UsageError{Err: fmt.Errorf("name the directory to restore into, or verify the backup with --dry-run\n%s", cli.Hint(cmd))}
			}
			result.Dir = args[1]
		}
		var err error
		if result.Summary, err = runRestore(cmd, result.File, result.Dir, *keep); err != nil {
			return backupError("restore "+result.File, err)
		}
		if *form == "json" {
			return cli.WriteJSON(cmd.OutOrStdout(), result)
		}
		return writeRestored(cmd.OutOrStdout(), cmd.ErrOrStderr(), result)
	}
	return cmd
}

// runRestore restores file into dir, or only verifies it if dir is empty.
func runRestore(cmd *cobra.Command, file, dir string, keepOffsets bool) (backup.Summary, error) {
	from, stderr := cmd.InOrStdin(), cmd.ErrOrStderr()
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return backup.Summary{}, err
		}
		defer func() { _ = f.Close() }() // read only
		from = f
	} else if cli.IsTerminal(from) {
		return backup.Summary{}, &cli.UsageError{Err: errors.New("a backup is binary data: redirect standard input, or name a file")}
	}
	if dir == "" {
		progress := cli.NewByteProgress(stderr, "verifying")
		defer progress.End()
		return backup.Verify(cmd.Context(), from, progress.Update)
	}
	progress := cli.NewByteProgress(stderr, "restoring")
	defer progress.End()
	return backup.Restore(cmd.Context(), from, dir, backup.RestoreOptions{KeepOffsets: keepOffsets, Progress: progress.Update, Log: cli.NewLogger(stderr, "warn")})
}

func writeRestored(stdout, stderr io.Writer, r backupJSON) error {
	if r.Dir == "" {
		_, err := fmt.Fprintf(stdout, "%s is intact: %s\n", r.File, describeBackup(r.Summary))
		return err
	}
	if _, err := fmt.Fprintf(stdout, "restored %s to %s: %s\n", r.File, r.Dir, describeBackup(r.Summary)); err != nil {
		return err
	}
	next := "start the node with its old settings and --data " + r.Dir
	switch {
	case r.Clustered:
		next += "; it catches up with a running cluster, or waits until all nodes of a restored one are started"
	case r.OffsetGap > 0:
		next += fmt.Sprintf("; new records follow a gap of %d offsets, so that none is used twice (see --keep-offsets)", r.OffsetGap)
	}
	_, err := fmt.Fprintln(stderr, next)
	return err
}

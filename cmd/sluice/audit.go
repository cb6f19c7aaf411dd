package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/daemon"
)

func newAudit() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "audit",
		Short: "Verify a node's audit log",
		Example: `  sluice audit verify /var/lib/sluice
  sluice audit verify /var/log/sluice/audit.log -o json`,
	}
	cmd.AddCommand(newAuditVerify())
	return cmd
}

func newAuditVerify() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "verify DIR|FILE",
		Short: "Check the hash chain of an audit log",
		Long: `Reads the audit log in the data directory DIR, or FILE, with its rotated files. The node may
be running. It exits with 1 and names the place if a line was changed, removed or inserted.

Someone who can write the files can also cut off their end or compute a new chain. To detect
that, keep the hash that this command prints elsewhere, and pass it as --hash the next time.`,
		Example: `  sluice audit verify /var/lib/sluice
  sluice audit verify /var/log/sluice/audit.log --hash "$LAST_HASH"`,
		Args: cobra.ExactArgs(1),
	}
	form := cli.WithOutput(cmd)
	anchors := cmd.Flags().StringArray("hash", nil, "hash of a line that the log must still contain; repeatable")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		path := args[0]
		if info, err := os.Stat(path); err == nil && info.IsDir() {
			path = config.AuditPath(path)
		}
		report, err := daemon.VerifyAuditLog(path, *anchors...)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return fmt.Errorf("no audit log at %s; name the node's data directory, or the file of its --audit-log", path)
		case err != nil:
			return err
		case *form == "json":
			return cli.WriteJSON(cmd.OutOrStdout(), report)
		}
		_, err = fmt.Fprintf(cmd.OutOrStdout(), "intact: seq %d to %d\nlast hash: %s\n", report.First, report.Last, report.Hash)
		if report.Gaps > 0 {
			_, _ = fmt.Fprintf(cmd.ErrOrStderr(), "warning: lines of type gap say that events are missing: %d\n", report.Gaps)
		}
		return err
	}
	return cmd
}

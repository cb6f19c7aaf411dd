package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkatools"
)

// requiredLinks must be made. Any other name that is taken is skipped: scripts that install
// these must not fail over it, and dub is also the name of an unrelated program.
var requiredLinks = []string{
	"flume-ng", "kafka-topics", "kafka-console-producer", "kafka-console-consumer", "kafka-consumer-groups", "kafka-configs",
	"kafka-get-offsets", "kafka-acls", "kafka-broker-api-versions",
}

func newInstallLinks() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "install-links DIR",
		Short: "Create flume-ng, kafka-*.sh and cub symlinks to sluice, for existing scripts",
		Example: `  sluice install-links ~/bin
  sluice install-links /usr/local/bin --force`,
		Args: cobra.ExactArgs(1),
	}
	force := cmd.Flags().Bool("force", false, "replace symlinks that point elsewhere; regular files are never replaced")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		self, err := os.Executable()
		if err != nil {
			return err
		}
		if self, err = filepath.EvalSymlinks(self); err != nil {
			return err
		}
		names := []string{"flume-ng"}
		for _, n := range kafkatools.Names {
			names = append(names, n)
			if strings.HasPrefix(n, "kafka-") {
				names = append(names, n+".sh")
			}
		}
		for _, n := range names {
			if err := kafkatools.Link(self, filepath.Join(args[0], n), *force); err != nil {
				if _, absent := os.Lstat(filepath.Join(args[0], n)); absent != nil || slices.Contains(requiredLinks, strings.TrimSuffix(n, ".sh")) {
					return err
				}
				cmd.PrintErrln("warning: skipped:", err)
				continue
			}
			_, _ = fmt.Fprintln(cmd.OutOrStdout(), filepath.Join(args[0], n))
		}
		return nil
	}
	return cmd
}

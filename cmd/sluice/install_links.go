package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkatools"
)

func newInstallLinks() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "install-links DIR",
		Short: "Create flume-ng and kafka-*.sh symlinks to sluice, for existing scripts",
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
				return err
			}
			_, _ = fmt.Fprintln(cmd.OutOrStdout(), filepath.Join(args[0], n))
		}
		return nil
	}
	return cmd
}

package main

import (
	_ "embed"
	"io"

	"github.com/spf13/cobra"
)

//go:embed sluice.service
var systemdUnit string

func newGenerate() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "generate",
		Short: "Print files for running sluice as a service",
		Example: `  sluice generate systemd
  sluice generate systemd > /etc/systemd/system/sluice.service`,
	}
	cmd.AddCommand(&cobra.Command{
		Use:   "systemd",
		Short: "Print a hardened systemd unit",
		Long: `Prints a systemd unit that runs a node under its own user, with write access to its data
directory only. The comment at the top of the unit explains how to install it.`,
		Example: `  sluice generate systemd
  sluice generate systemd > /etc/systemd/system/sluice.service`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := io.WriteString(cmd.OutOrStdout(), systemdUnit)
			return err
		},
	})
	return cmd
}

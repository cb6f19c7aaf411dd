package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/validate"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/topologies"
)

// convertBrokers writes the converted files to dir, or the only one to stdout.
func convertBrokers(cmd *cobra.Command, paths []string, dir string) error {
	if dir == "" && len(paths) > 1 {
		return &cli.UsageError{Err: errors.New("each broker gets its own file; name a directory for them with --out")}
	}
	files, err := config.ConvertServerProperties(paths)
	if err != nil {
		return &cli.ExitError{Code: cli.ExitConfig, Err: err}
	}
	for _, f := range files {
		if _, err := os.Lstat(filepath.Join(dir, f.Name)); dir != "" && err == nil {
			return fmt.Errorf("%s exists; remove it, or choose another --out", filepath.Join(dir, f.Name))
		}
	}
	failed := false
	for _, f := range files {
		path := "stdout"
		if dir == "" {
			_, err = cmd.OutOrStdout().Write(f.Text)
		} else if path, err = filepath.Join(dir, f.Name), os.MkdirAll(dir, 0o700); err == nil {
			err = os.WriteFile(path, f.Text, 0o600) // it may hold passwords
		}
		if err != nil {
			return err
		}
		cmd.PrintErrln(terminal.Escape(f.Source + " -> " + path))
		for _, change := range f.Changes {
			cmd.PrintErrln(" ", terminal.Escape(change))
		}
		if dir == "" {
			continue
		}
		report, err := validate.ServerProperties(path, nil)
		if err != nil {
			return err
		}
		for _, fault := range report.Faults {
			if fault.Severity != topologies.Note {
				cmd.PrintErrln(" ", fault)
			}
		}
		failed = failed || report.Err() != nil
	}
	cmd.PrintErrln("Topics, ACLs and SCRAM users are not converted. Start each node with sluice serve --server-properties FILE, and an empty log.dirs or --data.")
	if failed {
		return &cli.ExitError{Code: cli.ExitConfig}
	}
	return nil
}

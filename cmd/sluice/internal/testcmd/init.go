package testcmd

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/scaffold"
	"github.com/sluicehq/sluice/internal/text/terminal"
)

// initialize is --init. One topology that fails does not stop the others.
func initialize(cmd *cobra.Command, f *flags, topologies []string) error {
	if *f.form == "junit" {
		return &cli.UsageError{Err: errors.New("--init runs no tests; use -o text or -o json")}
	}
	written := []scaffold.Result{}
	var errs []error
	var text strings.Builder
	for _, topology := range topologies {
		result, err := scaffold.Write(topology, f.agent)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		written = append(written, result)
		fmt.Fprintf(&text, "wrote %s; run it with: sluice test %[1]s\n", terminal.Escape(result.Path))
		for _, note := range result.Notes {
			fmt.Fprintf(&text, "note: %s\n", terminal.Escape(note))
		}
	}
	err := cli.Report(cmd.OutOrStdout(), *f.form, written, "%s", text.String())
	return errors.Join(append(errs, err)...)
}

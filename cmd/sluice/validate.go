package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/validate"
	"github.com/sluicehq/sluice/runtime/admin"
)

func newValidate() *cobra.Command {
	f := &validate.Flags{}
	cmd := &cobra.Command{
		Use:     "validate FILE...",
		Aliases: []string{"lint"},
		Short:   "Check configuration files and report all errors at once",
		Long: `Reports every error and warning in each file with its location, a suggested fix, and what Flume
would have done. Exits with 78 if a file has an error.

With --as-flume it prints how Flume 1.11 would load the file instead: the agents and
components it keeps, the properties each one receives, and the errors it records.`,
		Example: `  sluice validate flume.conf
  sluice validate --as-flume flume.conf`,
	}
	form := cli.WithOutput(cmd, "table", "json", "github")
	l := cmd.Flags()
	l.StringVarP(&f.Agent, "name", "n", "", "validate only this agent")
	l.BoolVar(&f.Strict, "strict", false, "treat warnings as errors")
	l.BoolVar(&f.Commands, "allow-exec", false, "run the commands of external config filters")
	l.StringVar(&f.AsFlume, "as-flume", "", "print how Flume would load this `FILE`")
	cli.WithCompat(cmd, &f.Compat)
	cli.WithProperties(cmd, &f.Properties)
	cmd.Args = func(_ *cobra.Command, args []string) error {
		if (f.AsFlume == "") == (len(args) == 0) {
			return fmt.Errorf("want one or more files, or --as-flume FILE")
		}
		return nil
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		properties, err := cli.ParseProperties(f.Properties)
		if err != nil {
			return err
		}
		base := admin.Definition{Agent: f.Agent, Compat: f.Compat, Properties: properties}
		if f.AsFlume != "" {
			return validate.AsFlume(cmd.OutOrStdout(), *form, base, f)
		}
		return validate.Files(cmd.OutOrStdout(), *form, base, f, args)
	}
	return cmd
}

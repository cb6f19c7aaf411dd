package main

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/flumeng"
	"github.com/sluicehq/sluice/cmd/sluice/internal/validate"
	"github.com/sluicehq/sluice/runtime/deploy"
)

func newValidate() *cobra.Command {
	f, script := &validate.Flags{}, &flumeng.Script{}
	cmd := &cobra.Command{
		Use:     "validate FILE...",
		Aliases: []string{"lint"},
		Short:   "Check configuration files and report all errors at once",
		Long: `Reports every error and warning in each file with its location, a suggested fix, and what Flume
would have done. Exits with 78 if a file has an error. A file is a flume.conf, a YAML topology, or
an Apache Kafka node's server.properties. The command opens no connection, except to read a FILE
that is an http or https URI, or the configuration of agent -n in ZooKeeper (-z).

For a flume.conf, notes name each difference from Flume that can change where its data lands or
what it contains, and say whether --compat flume restores it. Notes do not change the exit code.

With --connect it also tries the remote target of each component, all at once, and lists what
it could and could not check. It writes no event. Exits with 69 if a target fails.

With --as-flume it prints how Flume 1.11 would load the file instead: the agents and
components it keeps, the properties each one receives, and the errors it records.`,
		Example: `  sluice validate flume.conf
  sluice validate --connect flume.conf`,
	}
	form := cli.WithOutput(cmd, "table", "json", "github")
	l := cmd.Flags()
	l.StringVarP(&f.Agent, "name", "n", "", "validate only this agent")
	l.BoolVar(&f.Strict, "strict", false, "treat warnings as errors")
	l.BoolVar(&f.Commands, "allow-exec", false, "run flume-env.sh and external and Java config filters, and ask hadoop and hbase for their class paths")
	l.BoolVar(&f.Connect, "connect", false, "try each remote target: reachable, authenticated, writable")
	l.DurationVar(&f.ConnectTimeout, "connect-timeout", 15*time.Second, "how long --connect waits for one target")
	l.StringVar(&f.AsFlume, "as-flume", "", "print how Flume would load this `FILE`")
	l.StringVar(&f.Data, "data", "", "the agent's data `DIR`, if it runs with --data: says whether Flume's file channels are imported")
	cli.WithCompat(cmd, &f.Compat)
	script.AddFlags(cmd)
	f.Remote.AddFlags(l)
	cli.WithClasspath(cmd)
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		switch {
		case f.Remote.ZooKeeper != "" && (len(args) > 0 || f.AsFlume != ""):
			return fmt.Errorf("-z cannot be combined with files")
		case f.Remote.ZooKeeper == "" && (f.AsFlume == "") == (len(args) == 0):
			return fmt.Errorf("want one or more files, or --as-flume FILE")
		case f.Connect && f.AsFlume != "":
			return fmt.Errorf("--connect cannot be combined with --as-flume")
		case !f.Connect && cmd.Flags().Changed("connect-timeout"):
			return fmt.Errorf("--connect-timeout needs --connect")
		case f.ConnectTimeout <= 0:
			return fmt.Errorf("--connect-timeout must be positive, such as 15s")
		}
		return nil
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		properties, err := script.Run(cmd, f.Commands)
		if err != nil {
			return err
		}
		f.Java = cli.Java(cmd, properties)
		base := deploy.Definition{Agent: f.Agent, Compat: f.Compat, Properties: properties}
		if f.AsFlume != "" {
			return validate.AsFlume(cmd.OutOrStdout(), *form, base, f)
		}
		return validate.Files(cmd.Context(), cmd.OutOrStdout(), *form, base, f, args)
	}
	return cmd
}

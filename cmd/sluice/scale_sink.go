package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/nodeflags"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/runtime/admin"
)

func newScaleSink() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "sink AGENT/SINK --instances N",
		Short: "Change the number of instances of a sink",
		Long: `Runs N instances of a sink (k1, k1-2, k1-3, ...) on every node that runs its agent. All of
them read from the same channel. Files written by the extra instances are prefixed with the
instance number. --instances 0 returns to the configured number.`,
		Example: `  sluice scale sink a1/k1 --instances 3
  sluice scale sink a1/k1 --instances 0`,
		Args: cobra.ExactArgs(1),
	}
	form, client := cli.WithOutput(cmd), nodeflags.WithServer(cmd)
	instances := cmd.Flags().Int("instances", -1, "number of instances; 0 returns to the configured number")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		agent, sink, ok := strings.Cut(args[0], "/")
		if !ok || agent == "" || sink == "" {
			return &cli.UsageError{Err: fmt.Errorf("%q: want AGENT/SINK", args[0])}
		}
		if *instances < 0 {
			return &cli.UsageError{Err: fmt.Errorf("--instances is required: the number of instances, or 0 for the configured number")}
		}
		c, err := client()
		if err != nil {
			return err
		}
		if err := c.ScaleSink(cmd.Context(), admin.Sinks{Agent: agent, Sink: sink, Instances: *instances}); err != nil {
			return err
		}
		many := "its configured number of instances"
		if *instances > 0 {
			many = plural.Count(*instances, "instance")
		}
		return cli.Did(cmd, *form, map[string]any{"agent": agent, "sink": sink, "instances": *instances}, "%s has %s", args[0], many)
	}
	return cmd
}

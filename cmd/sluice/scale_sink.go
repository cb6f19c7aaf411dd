package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/runtime/admin"
)

func newScaleSink() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "sink AGENT/SINK --instances N",
		Short: "Have more instances of a sink take from its channel",
		Long: `Has so many instances of a sink take from its channel, on every node that runs
its agent: k1, k1-2, k1-3 and so on. The number is committed, and the nodes start
or stop an actor for each. Files of further instances begin with their number.

0 is the number of the definition again.`,
		Example: `  sluice scale sink a1/k1 --instances 3
  sluice scale sink a1/k1 --instances 0`,
		Args: cobra.ExactArgs(1),
	}
	form, client := cli.WithOutput(cmd), cli.WithServer(cmd)
	instances := cmd.Flags().Int("instances", -1, "how many there are to be; 0 is what the definition says")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		agent, sink, ok := strings.Cut(args[0], "/")
		if !ok || agent == "" || sink == "" {
			return &cli.UsageError{Err: fmt.Errorf("%q: want AGENT/SINK", args[0])}
		}
		if *instances < 0 {
			return &cli.UsageError{Err: fmt.Errorf("--instances: want how many there are to be")}
		}
		c, err := client()
		if err != nil {
			return err
		}
		if err := c.ScaleSink(cmd.Context(), admin.Sinks{Agent: agent, Sink: sink, Instances: *instances}); err != nil {
			return err
		}
		o := cli.Outcomes(cmd, *form)
		many := "as many instances as its definition says"
		if *instances > 0 {
			many = cli.Plural(*instances, "instance")
		}
		o.Did(map[string]any{"agent": agent, "sink": sink, "instances": *instances}, "%s has %s", args[0], many)
		return o.End()
	}
	return cmd
}

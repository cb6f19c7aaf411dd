package main

import (
	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/explain"
	"github.com/sluicehq/sluice/topologies"
)

func newGraph() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "graph FILE...",
		Short: "Draw the sources, channels and sinks of a configuration",
		Example: `  sluice graph flume.conf
  sluice graph flume.conf -o svg > flume.svg`,
		Args: cobra.MinimumNArgs(1),
	}
	form := cli.WithOutput(cmd, append(topologies.Forms(), "json")...)
	var properties []string
	cli.WithProperties(cmd, &properties)
	cli.WithClasspath(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		sys, err := cli.ParseProperties(properties)
		if err != nil {
			return err
		}
		t, err := explain.ReadTopology(cmd, sys, args...)
		if err != nil {
			return err
		}
		if *form == "json" {
			return cli.WriteJSON(cmd.OutOrStdout(), explain.Edges(t))
		}
		return topologies.Draw(cmd.OutOrStdout(), t, *form)
	}
	return cmd
}

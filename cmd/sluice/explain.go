package main

import (
	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/explain"
)

func newExplain() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "explain FILE|CODE|KIND",
		Short: "Explain a file's properties, an error code, or a component type",
		Long: `With a FILE, shows which of its properties work as in Flume (in a server.properties: as in
Kafka), work differently, are ignored or are not supported.
With a CODE such as SL0104, explains that error. With a KIND such as taildir or hdfs,
lists the properties of that component type.`,
		Example: `  sluice explain flume.conf
  sluice explain SL0104`,
		Args: cobra.ExactArgs(1),
	}
	form := cli.WithOutput(cmd)
	var properties []string
	cli.WithProperties(cmd, &properties)
	cli.WithClasspath(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return explain.Run(cmd, *form, args[0], properties)
	}
	return cmd
}

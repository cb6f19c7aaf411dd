package main

import (
	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/topologies/load"
)

func newSchema() *cobra.Command {
	return &cobra.Command{
		Use:   "schema",
		Short: "Print the JSON Schema of YAML topologies, for editors",
		Long: `Prints the JSON Schema of YAML topologies: every component type with its properties, their
types, defaults and descriptions. To use it in an editor with YAML support, start a file with:

  # yaml-language-server: $schema=sluice.schema.json`,
		Example: `  sluice schema > sluice.schema.json
  sluice schema`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := cmd.OutOrStdout().Write(load.Schema())
			return err
		},
	}
}

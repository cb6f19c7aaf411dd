package main

import (
	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/schemas"
	"github.com/sluicehq/sluice/topologies/load"
)

func newSchema() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "schema",
		Short: "Work with a schema registry, or print the JSON Schema of YAML topologies",
		Long: `The commands work with the built-in schema registry, or any with the API of Confluent's.

Without a command, it prints the JSON Schema of YAML topologies:
every component type with its properties, their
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
	cmd.AddCommand(schemas.Commands()...)
	return cmd
}

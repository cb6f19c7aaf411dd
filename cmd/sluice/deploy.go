package main

import (
	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/inspect"
)

func newDeploy() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "deploy FILE...",
		Short: "Deploy a topology to a running node or cluster",
		Long: `Deploys the files to a running node. Only components that changed are started, stopped or
restarted. A deployment is atomic: if it fails, the previous version keeps running. To
preview it, use sluice plan.`,
		Example: `  sluice deploy flume.conf
  sluice deploy --as shop -n a1 --server /var/lib/sluice flume.conf`,
		Args: cobra.MinimumNArgs(1),
	}
	form, client, def := cli.WithOutput(cmd), cli.WithServer(cmd), cli.WithDefinition(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		c, err := client()
		if err != nil {
			return err
		}
		d, err := def.Read(args...)
		if err != nil {
			return err
		}
		outcome, err := c.Deploy(cmd.Context(), d)
		if err != nil {
			return err
		}
		return inspect.ShowOutcome(cmd, *form, d, outcome)
	}
	return cmd
}

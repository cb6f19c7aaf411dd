package main

import (
	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/inspect"
	"github.com/sluicehq/sluice/cmd/sluice/internal/nodeflags"
	"github.com/sluicehq/sluice/runtime/admin"
)

func newPlan() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "plan FILE...",
		Short: "Show which components a deploy would start, stop, restart or keep",
		Long: `Shows what sluice deploy would change, with old and new values, and warns where that deletes
data. A component also restarts when its schema, key or certificate file has changed.
For edge hosts it checks their ACLs, has up to 100 of them load the topology, and exits with 78 if
one would refuse it.`,
		Example: `  sluice plan flume.conf
  sluice plan -n a1 --server http://10.0.0.5:8484 base.conf local.conf`,
		Args: cobra.MinimumNArgs(1),
	}
	form, client, def := cli.WithOutput(cmd), nodeflags.WithServer(cmd), nodeflags.WithDefinition(cmd)
	cmd.RunE = nodeflags.Connected(client, func(c *admin.Client, args []string) error {
		d, err := def.ReadFor(cmd, c, args...)
		if err != nil {
			return err
		}
		outcome, err := c.Plan(cmd.Context(), d)
		if err != nil {
			return err
		}
		if err := inspect.ShowOutcome(cmd, *form, d, outcome); err != nil || outcome.Hosts == nil {
			return err
		}
		return inspect.ShowPrecheck(cmd.ErrOrStderr(), outcome.Hosts)
	})
	return cmd
}

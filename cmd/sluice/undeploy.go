package main

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/fleetcmd"
	"github.com/sluicehq/sluice/cmd/sluice/internal/inspect"
	"github.com/sluicehq/sluice/cmd/sluice/internal/nodeflags"
	"github.com/sluicehq/sluice/runtime/admin"
)

func newUndeploy() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "undeploy NAME",
		Short: "Stop and remove a deployed topology",
		Long: `Stops the topology NAME: sources stop first, sinks deliver what they can, then the channels
close. Events left in a durable channel stay on disk. On edge hosts the sinks run until their
channels are empty; the command waits for that, and exits with 1 if events stay.`,
		Example: `  sluice undeploy flume
  sluice undeploy shop --server /var/lib/sluice -o json`,
		Args: cobra.ExactArgs(1),
	}
	form, client := cli.WithOutput(cmd), nodeflags.WithServer(cmd)
	cmd.RunE = nodeflags.Connected(client, func(c *admin.Client, args []string) error {
		drain := fleetcmd.BeforeChange(cmd.Context(), showProgress(cmd), c, args[0])
		stops := inspect.WatchStops(cmd, c, args[0])
		err := c.Undeploy(cmd.Context(), args[0])
		if errors.Is(err, admin.ErrNotFound) {
			return inspect.NotDeployed(cmd.Context(), c, args[0])
		}
		if err == nil {
			err = errors.Join(stops.Await(), drain.Await(cmd.Context(), true))
		}
		if err != nil {
			return err
		}
		return cli.Report(cmd.OutOrStdout(), *form, map[string]string{"undeployed": args[0]}, "%s is undeployed\n", args[0])
	})
	return cmd
}

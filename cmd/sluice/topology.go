package main

import (
	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/inspect"
	"github.com/sluicehq/sluice/runtime/admin"
)

func newTopology() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "topology",
		Short: "Look at what is deployed",
		Example: `  sluice topology list
  sluice topology describe flume`,
	}
	cmd.AddCommand(newTopologyList(), newTopologyDescribe(), newTopologyHistory(), newTopologyRollback())
	return cmd
}

func newTopologyList() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List what is deployed",
		Example: `  sluice topology list
  sluice topology list --server /var/lib/sluice -o json`,
		Args: cobra.NoArgs,
	}
	form, client := cli.WithOutput(cmd), cli.WithServer(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		c, err := client()
		if err != nil {
			return err
		}
		return inspect.PrintTopologyList(cmd, c, *form)
	}
	return cmd
}

func newTopologyDescribe() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "describe [NAME]",
		Short: "Show components, rates of fill, and the ledger: where every event went",
		Example: `  sluice topology describe
  sluice topology describe flume --server /var/lib/sluice -o json`,
		Args: cobra.MaximumNArgs(1),
	}
	form, client := cli.WithOutput(cmd), cli.WithServer(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		c, err := client()
		if err != nil {
			return err
		}
		return inspect.PrintTopologies(cmd, c, *form, args)
	}
	return cmd
}

func newTopologyHistory() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "history NAME",
		Short: "List the last versions of a topology",
		Long: `Lists the last ten versions of a topology that were deployed, the oldest first,
with who deployed them and when. It is the cluster that keeps them, so any node answers.`,
		Example: `  sluice topology history shop
  sluice topology history shop -o json`,
		Args: cobra.ExactArgs(1),
	}
	form, client := cli.WithOutput(cmd), cli.WithServer(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		c, err := client()
		if err != nil {
			return err
		}
		return inspect.PrintHistory(cmd, c, *form, args[0])
	}
	return cmd
}

func newTopologyRollback() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rollback NAME",
		Short: "Deploy an earlier version of a topology anew",
		Long: `Deploys an earlier version of a topology anew, as its newest one. Without --to it
is the one before. What the topology's channels hold stays where it is.`,
		Example: `  sluice topology rollback shop
  sluice topology rollback shop --to 3`,
		Args: cobra.ExactArgs(1),
	}
	form, client := cli.WithOutput(cmd), cli.WithServer(cmd)
	to := cmd.Flags().Int("to", 0, "the version to go back to; 0 is the one before")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		c, err := client()
		if err != nil {
			return err
		}
		v, err := c.Rollback(cmd.Context(), admin.Back{Name: args[0], Version: *to})
		if err != nil {
			return err
		}
		o := cli.Outcomes(cmd, *form)
		o.Did(map[string]any{"name": args[0], "version": v.Version}, "%s is at version %d", args[0], v.Version)
		return o.End()
	}
	return cmd
}

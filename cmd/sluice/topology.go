package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/fleetcmd"
	"github.com/sluicehq/sluice/cmd/sluice/internal/inspect"
	"github.com/sluicehq/sluice/cmd/sluice/internal/nodeflags"
	"github.com/sluicehq/sluice/runtime/admin"
)

func newTopology() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "topology",
		Short: "Inspect and roll back deployed topologies",
		Long:  `A topology is a named set of agents and topics, deployed from a flume.conf or a YAML file.`,
		Example: `  sluice topology list
  sluice topology describe flume`,
	}
	cmd.AddCommand(newTopologyList(), newTopologyDescribe(), newTopologyFiles(), newTopologyHistory(), newTopologyRollback())
	return cmd
}

func newTopologyList() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List deployed topologies",
		Long: `Lists the topologies, failing ones first. Long lists of agents, nodes and files are counted;
sluice topology describe and -o json have them in full.`,
		Example: `  sluice topology list
  sluice topology list --server /var/lib/sluice -o json`,
		Args: cobra.NoArgs,
	}
	form, client := cli.WithOutput(cmd), nodeflags.WithServer(cmd)
	cmd.RunE = nodeflags.Connected(client, func(c *admin.Client, _ []string) error {
		return inspect.PrintTopologyList(cmd, c, *form)
	})
	return cmd
}

func newTopologyDescribe() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "describe [NAME]",
		Short: "Show a topology's components, channel backlog and event counts",
		Long: `Shows the state of each source, channel and sink, and the ledger, which accounts for every
event received: delivered, held in a channel, dropped or dead-lettered. Without --node it begins
with what fails on any node or edge host, grouped by reason.`,
		Example: `  sluice topology describe
  sluice topology describe flume --server /var/lib/sluice -o json`,
		Args: cobra.MaximumNArgs(1),
	}
	form, client := cli.WithOutput(cmd), nodeflags.WithNode(cmd)
	cmd.RunE = nodeflags.Connected(client, func(c *admin.Client, args []string) error {
		return inspect.PrintTopologies(cmd, c, *form, args, !cmd.Flags().Changed("node"))
	})
	return cmd
}

func newTopologyFiles() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "files [NAME]",
		Short: "List the files that sources read, and what is unread",
		Long: `Lists the files of taildir, spooldir and journald sources on one node or edge host, those with the
most unread bytes first. The figures may be a few seconds old.`,
		Example: `  sluice topology files
  sluice topology files web --node web-17 -o json`,
		Args: cobra.MaximumNArgs(1),
	}
	form, client := cli.WithOutput(cmd), nodeflags.AboutOneNode(cmd, nodeflags.WithNode(cmd))
	limit := cmd.Flags().Int("limit", 100, fmt.Sprintf("files to list for each source, at most %d", api.MaxFiles))
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *limit < 0 || *limit > api.MaxFiles {
			return &cli.UsageError{Err: fmt.Errorf("--limit %d: want 0 to %d", *limit, api.MaxFiles)}
		}
		c, err := client()
		if err != nil {
			return err
		}
		return inspect.PrintFiles(cmd, c, *form, args, *limit)
	}
	return cmd
}

func newTopologyHistory() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "history NAME",
		Short: "List the recent versions of a topology",
		Long: `Lists the last ten deployed versions of a topology, oldest first, with when and through which
node each was deployed. The history is replicated, so any node of a cluster can answer.`,
		Example: `  sluice topology history shop
  sluice topology history shop -o json`,
		Args: cobra.ExactArgs(1),
	}
	form, client := cli.WithOutput(cmd), nodeflags.WithServer(cmd)
	cmd.RunE = nodeflags.Connected(client, func(c *admin.Client, args []string) error {
		return inspect.PrintHistory(cmd, c, *form, args[0])
	})
	return cmd
}

func newTopologyRollback() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rollback NAME",
		Short: "Redeploy an earlier version of a topology",
		Long: `Redeploys an earlier version of a topology as its newest version; by default the previous
one. It restores the configs of its topics, and names what it cannot restore, such as
partitions that were added. It waits for the components as sluice deploy does.`,
		Example: `  sluice topology rollback shop
  sluice topology rollback shop --to 3`,
		Args: cobra.ExactArgs(1),
	}
	form, client := cli.WithOutput(cmd), nodeflags.WithServer(cmd)
	to := cmd.Flags().Int("to", 0, "version to redeploy (default: the previous one)")
	wait := withRolloutWait(cmd)
	cmd.RunE = nodeflags.Connected(client, func(c *admin.Client, args []string) error {
		drain := fleetcmd.BeforeChange(cmd.Context(), showProgress(cmd), c, args[0])
		stops := inspect.WatchStops(cmd, c, args[0])
		v, err := c.RollbackAndWait(cmd.Context(), admin.Back{Name: args[0], Version: *to}, wait())
		if err != nil {
			return err
		}
		if err := followRollout(cmd, c, args[0], v.Rollout, wait(), drain); err != nil {
			return err
		}
		if err := inspect.ShowRollback(cmd, *form, args[0], v); err != nil || wait() == 0 {
			return err
		}
		return stops.Await()
	})
	return cmd
}

package main

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/fleetcmd"
	"github.com/sluicehq/sluice/cmd/sluice/internal/help"
	"github.com/sluicehq/sluice/cmd/sluice/internal/inspect"
	"github.com/sluicehq/sluice/cmd/sluice/internal/nodeflags"
	"github.com/sluicehq/sluice/runtime/admin"
)

func newDeploy() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "deploy FILE...",
		Short: "Deploy a topology to a running node or cluster",
		Long: `Deploys the files to a running node. Only components that changed are started, stopped or
restarted. The command waits until they run on all their nodes and hosts. If they do not, it
restores the previous version and exits non-zero. To preview a deployment, use sluice plan.`,
		Example: `  sluice deploy flume.conf
  sluice deploy --as shop -n a1 --server /var/lib/sluice flume.conf`,
		Args: cobra.MinimumNArgs(1),
	}
	form, client, def := cli.WithOutput(cmd), nodeflags.WithServer(cmd), nodeflags.WithDefinition(cmd)
	wait := withRolloutWait(cmd)
	stages := cmd.Flags().String("rollout", "", "update edge hosts in stages, such as 1,10%,100%, while the updated ones are healthy (default: all at once)")
	soak := cmd.Flags().String("soak", "", "how long updated hosts must be healthy in each stage, 2s to 1h (default: 10s with --rollout, else 2s)")
	budget := cmd.Flags().String("failure-budget", "", "how many hosts or nodes may leave, or fail as they did before, without stopping the deployment: a number or a percentage (default: 25%)")
	help.SetType(cmd.Flags(), "soak", "duration")
	help.SetType(cmd.Flags(), "failure-budget", "count")
	cmd.MarkFlagsMutuallyExclusive("rollout", "no-wait")
	cmd.RunE = nodeflags.Connected(client, func(c *admin.Client, args []string) error {
		d, err := def.ReadFor(cmd, c, args...)
		if err != nil {
			return err
		}
		drain := fleetcmd.BeforeChange(cmd.Context(), showProgress(cmd), c, d.Name)
		stops := inspect.WatchStops(cmd, c, d.Name)
		outcome, err := c.DeployWithBudget(cmd.Context(), d, wait(), *stages, *soak, *budget)
		if err == nil && outcome.Hosts != nil {
			inspect.ShowHostProblems(cmd.ErrOrStderr(), outcome.Hosts)
			err = followRollout(cmd, c, d.Name, outcome.Hosts.Version, wait(), drain)
		}
		if err != nil {
			return err
		}
		if err := inspect.ShowOutcome(cmd, *form, d, outcome); err != nil || wait() == 0 {
			return err
		}
		return stops.Await()
	})
	return cmd
}

// withRolloutWait adds the flags that say how long new components may take to start.
func withRolloutWait(cmd *cobra.Command) func() time.Duration {
	timeout := cmd.Flags().Duration("timeout", 30*time.Second, "how long new components may take to start, at most 10m; a component that keeps failing is rejected after a third of this time")
	noWait := cmd.Flags().Bool("no-wait", false, "return once the new version is stored, and keep it even if its components fail")
	cmd.MarkFlagsMutuallyExclusive("timeout", "no-wait")
	return func() time.Duration {
		if *noWait {
			return 0
		}
		return *timeout
	}
}

// followRollout waits for a version to reach its edge hosts, and for the agents that it removes, unless the user does not wait.
func followRollout(cmd *cobra.Command, c *admin.Client, topology string, version int, wait time.Duration, drain fleetcmd.Drain) error {
	if wait == 0 || version == 0 {
		return nil
	}
	if err := fleetcmd.Follow(cmd.Context(), showProgress(cmd), c, topology, version); err != nil {
		return err
	}
	return drain.Await(cmd.Context(), false)
}

func showProgress(cmd *cobra.Command) func(line string) {
	return func(line string) { cmd.PrintErrln(line) }
}

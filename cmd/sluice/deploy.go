package main

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/inspect"
	"github.com/sluicehq/sluice/cmd/sluice/internal/nodeflags"
)

func newDeploy() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "deploy FILE...",
		Short: "Deploy a topology to a running node or cluster",
		Long: `Deploys the files to a running node. Only components that changed are started, stopped or
restarted. The command waits until they run on all their nodes. If they do not, it restores
the previous version and exits non-zero. To preview a deployment, use sluice plan.`,
		Example: `  sluice deploy flume.conf
  sluice deploy --as shop -n a1 --server /var/lib/sluice flume.conf`,
		Args: cobra.MinimumNArgs(1),
	}
	form, client, def := cli.WithOutput(cmd), nodeflags.WithServer(cmd), nodeflags.WithDefinition(cmd)
	wait := withRolloutWait(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		c, err := client()
		if err != nil {
			return err
		}
		d, err := def.Read(args...)
		if err != nil {
			return err
		}
		outcome, err := c.DeployAndWait(cmd.Context(), d, wait())
		if err != nil {
			return err
		}
		return inspect.ShowOutcome(cmd, *form, d, outcome)
	}
	return cmd
}

// withRolloutWait adds the flags that say how long new components may take to run.
func withRolloutWait(cmd *cobra.Command) func() time.Duration {
	timeout := cmd.Flags().Duration("timeout", 30*time.Second, "how long new components may take to run, at most 10m; one that keeps failing gets a third of it")
	noWait := cmd.Flags().Bool("no-wait", false, "return once the new version is stored, and keep it even if its components fail")
	cmd.MarkFlagsMutuallyExclusive("timeout", "no-wait")
	return func() time.Duration {
		if *noWait {
			return 0
		}
		return *timeout
	}
}

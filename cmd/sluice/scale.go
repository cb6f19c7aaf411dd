package main

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cluster"
	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
	"github.com/sluicehq/sluice/cmd/sluice/internal/nodeflags"
)

func newScale() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "scale",
		Short: "Change the number of partitions, replicas or sink instances",
		Example: `  sluice scale topic orders --partitions 12
  sluice scale topic orders --replicas 3`,
	}
	cmd.AddCommand(newScaleTopic(), newScaleSink())
	return cmd
}

func newScaleTopic() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "topic NAME --partitions N | --replicas N",
		Short: "Change a topic's partition count or replication factor",
		Long: `--partitions adds partitions while the topic is in use. Existing records stay where they are,
so a key may map to another partition afterwards. A topic with scale=ordered preserves per-key
order across the change and can also shrink: its last partitions are removed once retention or
sluice topic trim has emptied them all. sluice topic describe shows the progress.

--replicas changes the replication factor. New replicas catch up before they vote; surplus
ones are removed.

--partitions connects to --bootstrap-server, --replicas to --server.`,
		Example: `  sluice scale topic orders --partitions 12
  sluice scale topic orders --replicas 3`,
		Args: cobra.ExactArgs(1),
	}
	broker, form := kafkaclient.WithBroker(cmd), cli.WithOutput(cmd)
	client, wait, throttle := nodeflags.WithServer(cmd), withWait(cmd), withThrottle(cmd)
	replicas := cmd.Flags().Int("replicas", 0, "new replication factor")
	partitions := cmd.Flags().Int("partitions", 0, "new number of partitions")
	dry := cmd.Flags().Bool("dry-run", false, "validate the change without applying it")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch set := cmd.Flags().Changed; {
		case set("partitions") == set("replicas"):
			return &cli.UsageError{Err: errors.New("want either --partitions or --replicas")}
		case set("replicas") && (*replicas <= 0 || *dry):
			return &cli.UsageError{Err: errors.New("--replicas must be at least 1, and cannot be used with --dry-run")}
		case set("replicas"):
			c, err := client()
			if err != nil {
				return err
			}
			return cluster.Throttled(cmd, c, *throttle, func() error { return cluster.ScaleReplicas(cmd, c, *form, args[0], *replicas, *wait) })
		case set("throttle"):
			return &cli.UsageError{Err: errors.New("--throttle goes with --replicas: new partitions copy nothing")}
		case *partitions <= 0:
			return &cli.UsageError{Err: errors.New("--partitions must be at least 1")}
		}
		return kafkaclient.ScalePartitions(cmd, broker, *form, args[0], *partitions, *dry)
	}
	return cmd
}

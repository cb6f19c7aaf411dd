package main

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cluster"
	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
)

func newScale() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "scale",
		Short: "Change how many actors do a job",
		Example: `  sluice scale topic orders --partitions 12
  sluice scale topic orders --replicas 3`,
	}
	cmd.AddCommand(newScaleTopic(), newScaleSink())
	return cmd
}

func newScaleTopic() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "topic NAME --partitions N | --replicas N",
		Short: "Add partitions to a topic, or change its replicas, while it runs",
		Long: `With --partitions it adds partitions to a topic while it runs: the number is committed, and
nodes start an actor for each new partition. Records that are there stay where they are; a key may
go to another partition from then on. A topic with scale=ordered keeps the records of each key in
order meanwhile, and can have fewer partitions: the last ones go when all groups have read them and
nobody writes to them. topic describe says what waits for what.
With --replicas it says how many nodes keep each partition: new replicas are filled before they
count, those too many go. That asks the node at --server; more partitions go through
--bootstrap-server.`,
		Example: `  sluice scale topic orders --partitions 12
  sluice scale topic orders --replicas 3`,
		Args: cobra.ExactArgs(1),
	}
	broker, form := kafkaclient.WithBroker(cmd), cli.WithOutput(cmd)
	client, wait := cli.WithServer(cmd), withWait(cmd)
	replicas := cmd.Flags().Int("replicas", 0, "how many replicas each partition is to have")
	partitions := cmd.Flags().Int("partitions", 0, "how many there are to be")
	dry := cmd.Flags().Bool("dry-run", false, "only say whether it would be taken")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch set := cmd.Flags().Changed; {
		case set("partitions") == set("replicas"):
			return &cli.UsageError{Err: errors.New("want either --partitions or --replicas")}
		case set("replicas") && (*replicas <= 0 || *dry):
			return &cli.UsageError{Err: errors.New("--replicas: want how many there are to be, and it knows no --dry-run")}
		case set("replicas"):
			c, err := client()
			if err != nil {
				return err
			}
			return cluster.ScaleReplicas(cmd, c, *form, args[0], *replicas, *wait)
		case *partitions <= 0:
			return &cli.UsageError{Err: errors.New("--partitions: want how many there are to be")}
		}
		return kafkaclient.ScalePartitions(cmd, broker, *form, args[0], *partitions, *dry)
	}
	return cmd
}

package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/runtime/admin"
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
	broker, form := withBroker(cmd), cli.WithOutput(cmd)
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
			return scaleReplicas(cmd, c, *form, args[0], *replicas, *wait)
		case *partitions <= 0:
			return &cli.UsageError{Err: errors.New("--partitions: want how many there are to be")}
		}
		return broker.asked(cmd, func(ctx context.Context, c *kadm.Client) error {
			before, err := topics(ctx, c, args[0])
			if err != nil {
				return err
			}
			update, done := c.UpdatePartitions, "has"
			if *dry {
				update, done = c.ValidateUpdatePartitions, "would have"
			}
			answers, err := update(viaAnyBroker(ctx), *partitions, args[0])
			if err != nil {
				return refusal("scale topic "+args[0], err, "")
			}
			if a, err := answers.On(args[0], func(a *kadm.CreatePartitionsResponse) error { return a.Err }); err != nil {
				return refusal("scale topic "+args[0], err, a.ErrMessage)
			}
			if *partitions < len(before[0].Partitions) {
				done = "is to have"
			}
			o := cli.Outcomes(cmd, *form)
			o.Did(map[string]any{"topic": args[0], "partitions": *partitions, "before": len(before[0].Partitions)},
				"%s %s %s (before: %d)", args[0], done, cli.Plural(*partitions, "partition"), len(before[0].Partitions))
			return o.End()
		})
	}
	return cmd
}

// scaleReplicas asks for so many replicas of each partition and waits until they
// are there.
func scaleReplicas(cmd *cobra.Command, c *admin.Client, form string, topic string, replicas int, wait time.Duration) error {
	before, err := currentReplicas(cmd.Context(), c)
	if err != nil {
		return err
	}
	if err := c.ScaleReplicas(cmd.Context(), admin.ScaleReplicas{Topic: topic, Replicas: replicas}); err != nil {
		return err
	}
	if !before.warnScale(cmd.ErrOrStderr(), topic, replicas) {
		remarkReplicas(cmd, topic, replicas)
	}
	err = awaitMoves(cmd, c, wait, "scale topic "+topic, func(s admin.ClusterStatus) (left int, done bool) {
		for _, m := range s.Moves {
			if m.Topic == topic {
				left++
			}
		}
		return left, left == 0
	})
	if err != nil || wait == 0 {
		return err
	}
	o := cli.Outcomes(cmd, form)
	o.Did(map[string]any{"topic": topic, "replicas": replicas}, "%s has %s of each partition", topic, cli.Plural(replicas, "replica"))
	return o.End()
}

// remarkReplicas says what users of Kafka do not expect of two replicas: most of
// them is both.
func remarkReplicas(cmd *cobra.Command, topic string, replicas int) {
	if replicas == 2 {
		fmt.Fprintf(cmd.ErrOrStderr(), "remark: %s takes and gives records only while both replicas are there; with 3 one may be away\n", topic)
	}
}

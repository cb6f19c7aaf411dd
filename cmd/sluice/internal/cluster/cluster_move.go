package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/runtime/admin"
)

// Move reassigns partitions, given as TOPIC/PARTITION, or cancels their reassignment.
func Move(cmd *cobra.Command, c *admin.Client, form string, partitions []string, wait time.Duration, to []string, cancel bool) error {
	s, err := Status(cmd.Context(), c)
	if err != nil {
		return err
	}
	var nodes []int32
	for _, name := range to {
		n, ok := s.Named(name)
		if !ok {
			return fmt.Errorf("--to %s: %w; known nodes: %s", name, admin.ErrNotFound, nodeNames(s))
		}
		nodes = append(nodes, n.Number)
	}
	var moves []admin.Move
	for _, arg := range partitions {
		topic, index, err := partitionArg(arg)
		if err != nil {
			return err
		}
		moves = append(moves, admin.Move{Topic: topic, Partition: index, To: nodes})
	}
	before, err := currentReplicas(cmd.Context(), c)
	if err != nil {
		return err
	}
	if err := c.Move(cmd.Context(), moves); err != nil {
		return err
	}
	before.warnMoves(cmd.ErrOrStderr(), moves)
	warnFullTargets(cmd.ErrOrStderr(), s, to)
	if cancel {
		return reportCancel(cmd, c, form, s, moves, wait)
	}
	err = awaitMoves(cmd, c, wait, "move "+strings.Join(partitions, " "), func(s admin.ClusterStatus) (left int, done bool) {
		left = len(among(s.Moves, moves))
		return left, left == 0
	})
	if err != nil || wait == 0 {
		return err
	}
	if err := confirmMoves(cmd.Context(), c, moves); err != nil {
		return err
	}
	o := cli.Outcomes(cmd, form)
	for _, m := range moves {
		o.Did(m, "%s is on %s", m, strings.Join(to, ", "))
	}
	return o.End()
}

// confirmMoves checks where ended moves have left their partitions: one also ends when it is cancelled or replaced.
func confirmMoves(ctx context.Context, c *admin.Client, moves []admin.Move) error {
	s, err := c.Status(ctx)
	if err != nil || s.Kafka == nil {
		return err
	}
	var errs []error
	for _, m := range moves {
		if !arrived(s.Kafka.Topics, m) {
			errs = append(errs, fmt.Errorf("move %s: it was cancelled or replaced meanwhile, or its topic was deleted", m))
		}
	}
	return errors.Join(errs...)
}

func arrived(topics []admin.TopicStatus, m admin.Move) bool {
	at := slices.IndexFunc(topics, func(t admin.TopicStatus) bool { return t.Name == m.Topic })
	if at < 0 || int(m.Partition) >= len(topics[at].Assignment) {
		return false
	}
	return slices.Equal(topics[at].Assignment[m.Partition], m.To)
}

// among returns the moves of the partitions in asked.
func among(moves, asked []admin.Move) []admin.Move {
	return slices.DeleteFunc(slices.Clone(moves), func(m admin.Move) bool {
		return !slices.ContainsFunc(asked, func(a admin.Move) bool { return a.Topic == m.Topic && a.Partition == m.Partition })
	})
}

// revertMax is how long --cancel waits for leaders to drop the replicas that moves have added.
const revertMax = 10 * time.Second

// reportCancel always ends: the cancellation is committed, whenever leaders get to it.
func reportCancel(cmd *cobra.Command, c *admin.Client, form string, before admin.ClusterStatus, moves []admin.Move, wait time.Duration) error {
	ctx, cancel := context.WithTimeout(cmd.Context(), min(wait, revertMax))
	defer cancel()
	err := c.AwaitCluster(ctx, func(s admin.ClusterStatus) bool {
		return !slices.ContainsFunc(among(s.Moves, moves), func(m admin.Move) bool { return slices.Equal(m.From, m.To) })
	})
	if err != nil {
		_, _ = fmt.Fprintln(cmd.ErrOrStderr(), "the original replicas are restored in the background; sluice cluster info shows the progress")
	}
	cancelled := among(before.Moves, moves)
	for _, n := range before.Nodes {
		switch {
		case !slices.ContainsFunc(cancelled, func(m admin.Move) bool { return slices.Contains(m.From, n.Number) }):
		case n.Leaving:
			_, _ = fmt.Fprintf(cmd.ErrOrStderr(), "warning: replicas keep moving off node %s until: sluice cluster remove %[1]s --off\n", n.Name)
		case n.State == "fenced":
			_, _ = fmt.Fprintf(cmd.ErrOrStderr(), "warning: node %s is down; after --cluster-lost-after, partitions that have a leader move off it again\n", n.Name)
		}
	}
	o := cli.Outcomes(cmd, form)
	for _, m := range moves {
		o.Did(m, "%s: move cancelled", m)
	}
	return o.End()
}

// partitionArg reads TOPIC/PARTITION.
func partitionArg(arg string) (topic string, index int32, err error) {
	topic, number, ok := strings.Cut(arg, "/")
	i, numberErr := strconv.ParseInt(number, 10, 32)
	if !ok || topic == "" || numberErr != nil || i < 0 {
		return "", 0, &cli.UsageError{Err: fmt.Errorf("%q: want TOPIC/PARTITION, such as orders/3", arg)}
	}
	return topic, int32(i), nil
}

// ScaleReplicas asks for so many replicas of each partition and waits until they
// are there.
func ScaleReplicas(cmd *cobra.Command, c *admin.Client, form string, topic string, replicas int, wait time.Duration) error {
	before, err := currentReplicas(cmd.Context(), c)
	if err != nil {
		return err
	}
	if err := c.ScaleReplicas(cmd.Context(), admin.ScaleReplicas{Topic: topic, Replicas: replicas}); err != nil {
		return err
	}
	if !before.warnScale(cmd.ErrOrStderr(), topic, replicas) && replicas == 2 {
		cmd.PrintErrf("note: %s.\n", tolerance(replicas))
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
	after, err := currentReplicas(cmd.Context(), c)
	if err != nil {
		return err
	}
	if len(after[topic]) == 0 || slices.ContainsFunc(after[topic], func(count int) bool { return count != replicas }) {
		return fmt.Errorf("scale topic %s: not every partition has %s: a reassignment was cancelled or replaced meanwhile, or the topic was deleted",
			topic, plural.Count(replicas, "replica"))
	}
	return cli.Did(cmd, form, map[string]any{"topic": topic, "replicas": replicas}, "%s has %s per partition", topic, plural.Count(replicas, "replica"))
}

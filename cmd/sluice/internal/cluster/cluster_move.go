package cluster

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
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
	what := "move " + strings.Join(partitions, " ")
	if cancel {
		what = "cancel the move of " + strings.Join(partitions, " ")
	}
	err = awaitMoves(cmd, c, wait, what, func(s admin.ClusterStatus) (left int, done bool) {
		for _, m := range s.Moves {
			if slices.ContainsFunc(moves, func(asked admin.Move) bool { return asked.String() == m.String() }) {
				left++
			}
		}
		return left, left == 0
	})
	if err != nil || wait == 0 {
		return err
	}
	o := cli.Outcomes(cmd, form)
	for _, m := range moves {
		if cancel {
			o.Did(m, "%s: move cancelled", m)
		} else {
			o.Did(m, "%s is on %s", m, strings.Join(to, ", "))
		}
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

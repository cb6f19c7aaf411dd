package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/runtime/admin"
)

func newClusterMove() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "move TOPIC/PARTITION... --to NODE,NODE...",
		Short: "Put the replicas of partitions on other nodes, while they are in use",
		Long: `Move puts the replicas of partitions on the nodes named, the one that shall lead first. A new
replica is filled before it counts, and an old one goes when the new ones are in sync: clients notice
nothing. --to names all replicas: fewer nodes than a partition has now lower its replica count, with a
warning. --cancel takes back what is on the way.`,
		Example: `  sluice cluster move orders/3 --to n1,n2,n4
  sluice cluster move orders/3 --cancel`,
		Args: cobra.MinimumNArgs(1),
	}
	form, client := cli.WithOutput(cmd), cli.WithServer(cmd)
	wait := withWait(cmd)
	to := cmd.Flags().StringSlice("to", nil, "the nodes, by name or number; the first shall lead")
	cancel := cmd.Flags().Bool("cancel", false, "take back moves that are under way")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if (len(*to) == 0) == !*cancel {
			return &cli.UsageError{Err: fmt.Errorf("want either --to with the nodes, or --cancel")}
		}
		c, err := client()
		if err != nil {
			return err
		}
		s, err := clusterStatus(cmd.Context(), c)
		if err != nil {
			return err
		}
		var nodes []int32
		for _, name := range *to {
			n, ok := s.Named(name)
			if !ok {
				return fmt.Errorf("--to %s: %w; there are: %s", name, admin.ErrNotFound, nodeNames(s))
			}
			nodes = append(nodes, n.Number)
		}
		var moves []admin.Move
		for _, arg := range args {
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
		warnFullTargets(cmd.ErrOrStderr(), s, *to)
		what := "move " + strings.Join(args, " ")
		if *cancel {
			what = "take back " + strings.Join(args, " ")
		}
		err = awaitMoves(cmd, c, *wait, what, func(s admin.ClusterStatus) (left int, done bool) {
			for _, m := range s.Moves {
				if slices.ContainsFunc(moves, func(asked admin.Move) bool { return asked.String() == m.String() }) {
					left++
				}
			}
			return left, left == 0
		})
		if err != nil || *wait == 0 {
			return err
		}
		o := cli.Outcomes(cmd, *form)
		for _, m := range moves {
			if *cancel {
				o.Did(m, "%s stays where it was", m)
			} else {
				o.Did(m, "%s is on %s", m, strings.Join(*to, ", "))
			}
		}
		return o.End()
	}
	return cmd
}

// partitionArg reads TOPIC/PARTITION.
func partitionArg(arg string) (topic string, index int32, err error) {
	topic, number, ok := strings.Cut(arg, "/")
	i, numberErr := strconv.ParseInt(number, 10, 32)
	if !ok || topic == "" || numberErr != nil || i < 0 {
		return "", 0, &cli.UsageError{Err: fmt.Errorf("%q: want TOPIC/PARTITION, as orders/3", arg)}
	}
	return topic, int32(i), nil
}

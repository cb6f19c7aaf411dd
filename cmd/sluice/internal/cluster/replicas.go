package cluster

import (
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/runtime/admin"
)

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

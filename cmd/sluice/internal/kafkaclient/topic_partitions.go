package kafkaclient

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/text/plural"
)

// ScalePartitions changes the partition count of topic.
func ScalePartitions(cmd *cobra.Command, broker *BrokerFlags, form, topic string, partitions int, dry bool) error {
	return broker.Asked(cmd, func(ctx context.Context, c *kadm.Client) error {
		before, err := Topics(ctx, c, topic)
		if err != nil {
			return err
		}
		update, done := c.UpdatePartitions, "has"
		if dry {
			update, done = c.ValidateUpdatePartitions, "would have"
		}
		answers, err := update(ViaAnyBroker(ctx), partitions, topic)
		if err != nil {
			return Refusal("scale topic "+topic, err, "")
		}
		if a, err := answers.On(topic, func(a *kadm.CreatePartitionsResponse) error { return a.Err }); err != nil {
			return Refusal("scale topic "+topic, err, a.ErrMessage)
		}
		if partitions < len(before[0].Partitions) {
			done = "will shrink to"
			_, _ = fmt.Fprintf(cmd.ErrOrStderr(), "partitions from %d on stay in use until all of them are empty: stop the producers, then wait for retention, "+
				"or delete the records of each with sluice topic trim %s --partition N --before end --yes\n", partitions, topic)
		}
		return cli.Did(cmd, form, map[string]any{"topic": topic, "partitions": partitions, "before": len(before[0].Partitions)},
			"%s %s %s (before: %d)", topic, done, plural.Count(partitions, "partition"), len(before[0].Partitions))
	})
}

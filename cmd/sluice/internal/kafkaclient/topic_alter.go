package kafkaclient

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/kafka/kafkaadmin"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/topologies/configs"
)

// AlterTopics sets and unsets configs of the named topics.
func AlterTopics(cmd *cobra.Command, broker *BrokerFlags, form string, names, set, unset []string, dry bool) error {
	values, err := Pairs("config", set)
	if err != nil {
		return err
	}
	change := kafkaadmin.ConfigChange{Kind: kmsg.ConfigResourceTypeTopic, Set: values, CheckName: configs.Topic.CheckName, DryRun: dry}
	for _, name := range unset {
		change.Unset = append(change.Unset, strings.TrimSpace(name))
	}
	if len(values)+len(unset) == 0 {
		return &cli.UsageError{Err: fmt.Errorf("nothing to change; give --config name=value or --unset name")}
	}
	return broker.Requested(cmd, func(ctx context.Context, cl *kgo.Client) error {
		done := "altered"
		if dry {
			done = "would be altered"
		}
		results, err := kafkaadmin.AlterConfigs(ctx, cl, change, names...)
		if err != nil {
			return Refusal("alter topics", err, "")
		}
		o := cli.Outcomes(cmd, form)
		for _, r := range succeeded(o, "alter topic", results) {
			o.Did(map[string]any{"topic": r.Name}, "%s %s", r.Name, done)
		}
		WarnNoEffect(cmd.ErrOrStderr(), "topics", values)
		return o.End()
	})
}

// TrimTopic deletes the records below an offset, in one partition or (-1) in all.
func TrimTopic(cmd *cobra.Command, broker *BrokerFlags, form, topic string, partition int32, before string, yes bool) error {
	at, err := trimOffset(before)
	if err != nil {
		return err
	}
	if !yes {
		return &cli.UsageError{Err: fmt.Errorf("topic trim permanently removes records; confirm with --yes")}
	}
	return broker.Asked(cmd, func(ctx context.Context, c *kadm.Client) error {
		only := kafkaadmin.Selection{Topic: topic}
		if partition >= 0 {
			only.Partitions = []int32{partition}
		}
		partitions, err := kafkaadmin.Select(ctx, c, only)
		if err != nil {
			return Worded(err)
		}
		answers, err := kafkaadmin.DeleteRecords(ctx, c, partitions, at)
		if err != nil {
			return Refusal("trim "+topic, err, "")
		}
		o := cli.Outcomes(cmd, form)
		for _, a := range answers.Sorted() {
			if a.Err != nil {
				o.Failed(Refusal(fmt.Sprintf("trim %s-%d", a.Topic, a.Partition), a.Err, ""))
				continue
			}
			o.Did(map[string]any{"topic": a.Topic, "partition": a.Partition, "start": a.LowWatermark},
				"%s-%d starts at %d", a.Topic, a.Partition, a.LowWatermark)
		}
		return o.End()
	})
}

func trimOffset(s string) (int64, error) {
	if s == "end" {
		return -1, nil
	}
	var at int64
	if n, err := fmt.Sscan(s, &at); n != 1 || err != nil || at < 0 {
		return 0, &cli.UsageError{Err: fmt.Errorf("--before %q: want an offset, or end", s)}
	}
	return at, nil
}

// ScalePartitions changes the partition count of topic.
func ScalePartitions(cmd *cobra.Command, broker *BrokerFlags, form, topic string, partitions int, dry bool) error {
	return broker.Requested(cmd, func(ctx context.Context, cl *kgo.Client) error {
		before, err := kafkaadmin.ListTopics(ctx, kadm.NewClient(cl), topic)
		if err != nil {
			return Worded(err)
		}
		done := "has"
		if dry {
			done = "would have"
		}
		scaling := kafkaadmin.Scaling{Topic: topic, Count: int32(partitions), DryRun: dry}
		if err := kafkaadmin.ScaleTopic(ViaAnyBroker(ctx), cl, scaling, kafkaadmin.DefaultTimeout); err != nil {
			return Refusal("scale topic "+topic, err, "")
		}
		if partitions < len(before[topic].Partitions) {
			done = "will shrink to"
			_, _ = fmt.Fprintf(cmd.ErrOrStderr(), "partitions from %d on stay in use until all of them are empty: stop the producers, then wait for retention, "+
				"or delete the records of each with sluice topic trim %s --partition N --before end --yes\n", partitions, topic)
		}
		return cli.Did(cmd, form, map[string]any{"topic": topic, "partitions": partitions, "before": len(before[topic].Partitions)},
			"%s %s %s (before: %d)", topic, done, plural.Count(partitions, "partition"), len(before[topic].Partitions))
	})
}

// WarnNoEffect says which of the configs that were set have no effect.
func WarnNoEffect(w io.Writer, entityType string, set map[string]*string) {
	table := map[string]configs.Table{"topics": configs.Topic, "brokers": configs.Broker, "groups": configs.Group}[entityType]
	for _, name := range slices.Sorted(maps.Keys(set)) {
		if warning := table.Warning(name); warning != "" {
			_, _ = fmt.Fprintln(w, "warning:", warning)
		}
	}
}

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
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/topologies/configs"
)

// AlterTopics sets and unsets configs of the named topics.
func AlterTopics(cmd *cobra.Command, broker *BrokerFlags, form string, names, set, unset []string, dry bool) error {
	values, err := Pairs("config", set)
	if err != nil {
		return err
	}
	changes := alterations(values, unset)
	if len(changes) == 0 {
		return &cli.UsageError{Err: fmt.Errorf("nothing to change; give --config name=value or --unset name")}
	}
	return broker.Asked(cmd, func(ctx context.Context, c *kadm.Client) error {
		alter, done := c.AlterTopicConfigs, "altered"
		if dry {
			alter, done = c.ValidateAlterTopicConfigs, "would be altered"
		}
		if err := checkUnset(ctx, c, names, unset); err != nil {
			return Refusal("alter topics", kerr.InvalidConfig, err.Error())
		}
		answers, err := alter(ctx, changes, names...)
		if err != nil {
			return Refusal("alter topics", err, "")
		}
		o := cli.Outcomes(cmd, form)
		for _, a := range answers {
			if a.Err != nil {
				o.Failed(Refusal("alter topic "+a.Name, a.Err, a.ErrMessage))
				continue
			}
			o.Did(map[string]any{"topic": a.Name}, "%s %s", a.Name, done)
		}
		WarnNoEffect(cmd.ErrOrStderr(), "topics", values)
		return o.End()
	})
}

// checkUnset finds a misspelt name, which Kafka's protocol lets pass. Another vendor's broker
// may have configs that sluice does not know.
func checkUnset(ctx context.Context, c *kadm.Client, topics, unset []string) error {
	for _, name := range unset {
		name = strings.TrimSpace(name)
		if _, known := configs.Topic.Find(name); known {
			continue
		}
		described, _ := c.DescribeTopicConfigs(ctx, topics...) // on an error, no topic has the config
		if !slices.ContainsFunc(described, func(topic kadm.ResourceConfig) bool {
			return slices.ContainsFunc(topic.Configs, func(c kadm.Config) bool { return c.Key == name })
		}) {
			return configs.Topic.Check(name, "")
		}
	}
	return nil
}

func alterations(values map[string]*string, unset []string) []kadm.AlterConfig {
	var changes []kadm.AlterConfig
	for name, value := range values {
		changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: name, Value: value})
	}
	for _, name := range unset {
		changes = append(changes, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: strings.TrimSpace(name)})
	}
	return changes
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
		found, err := Topics(ctx, c, topic)
		if err != nil {
			return err
		}
		offsets := kadm.Offsets{}
		for _, p := range found[0].Partitions {
			if partition < 0 || p.Partition == partition {
				offsets.AddOffset(topic, p.Partition, at, -1)
			}
		}
		if len(offsets) == 0 {
			return fmt.Errorf("trim %s: it has no partition %d", topic, partition)
		}
		answers, err := FromAllBrokers(ctx, func(ctx context.Context) (kadm.DeleteRecordsResponses, error) {
			return c.DeleteRecords(ctx, offsets)
		})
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

// WarnNoEffect says which of the configs that were set have no effect.
func WarnNoEffect(w io.Writer, entityType string, set map[string]*string) {
	table := map[string]configs.Table{"topics": configs.Topic, "brokers": configs.Broker, "groups": configs.Group}[entityType]
	for _, name := range slices.Sorted(maps.Keys(set)) {
		if warning := table.Warning(name); warning != "" {
			_, _ = fmt.Fprintln(w, "warning:", warning)
		}
	}
}

package main

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/terminal"
)

func newTopic() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "topic",
		Short: "Create, look at, change, fill and read topics",
		Example: `  sluice topic create orders --partitions 6 --config retention.ms=86400000
  sluice topic list`,
	}
	cmd.AddCommand(newTopicCreate(), newTopicList(), newTopicDescribe(), newTopicAlter(), newTopicDelete(),
		newTopicTrim(), newTopicProduce(), newTopicConsume())
	return cmd
}

func newTopicCreate() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "create NAME...",
		Short: "Create topics",
		Example: `  sluice topic create orders --partitions 6 --replicas 1
  sluice topic create clicks --config cleanup.policy=compact --config max.message.bytes=2097152`,
		Args: cobra.MinimumNArgs(1),
	}
	broker, form := withBroker(cmd), cli.WithOutput(cmd)
	partitions := cmd.Flags().Int32P("partitions", "p", -1, "partitions; -1 is the broker's num.partitions")
	replicas := cmd.Flags().Int16P("replicas", "r", -1, "replicas of each; -1 is the broker's default")
	config := cmd.Flags().StringArrayP("config", "c", nil, "a topic config by Kafka's name, name=value")
	dry := cmd.Flags().Bool("dry-run", false, "only say what would happen")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		configs, err := pairs("config", *config)
		if err != nil {
			return err
		}
		return broker.asked(cmd, func(ctx context.Context, c *kadm.Client) error {
			create, done := c.CreateTopics, "created"
			if *dry {
				create, done = c.ValidateCreateTopics, "would be created"
			}
			answers, err := create(viaAnyBroker(ctx), *partitions, *replicas, configs, args...)
			if err != nil {
				return refusal("create topics", err, "")
			}
			o := cli.Outcomes(cmd, *form)
			for _, a := range answers.Sorted() {
				if a.Err != nil {
					o.Failed(refusal("create topic "+a.Topic, a.Err, a.ErrMessage))
					continue
				}
				o.Did(map[string]any{"topic": a.Topic, "id": topicID(a.ID), "partitions": a.NumPartitions, "replicas": a.ReplicationFactor},
					"%s %s: %s, %s", a.Topic, done, cli.Plural(int(a.NumPartitions), "partition"), cli.Plural(int(a.ReplicationFactor), "replica"))
				remarkReplicas(cmd, a.Topic, int(a.ReplicationFactor))
			}
			remarkNoEffect(cmd.ErrOrStderr(), "topics", configs)
			return o.End()
		})
	}
	return cmd
}

func newTopicDelete() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "delete NAME...",
		Short: "Delete topics and all their records",
		Example: `  sluice topic delete orders --yes
  sluice topic delete a b c --yes --bootstrap-server 127.0.0.1:9092`,
		Args: cobra.MinimumNArgs(1),
	}
	broker, form := withBroker(cmd), cli.WithOutput(cmd)
	yes := cmd.Flags().Bool("yes", false, "do it; without it nothing is deleted")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !*yes {
			return &cli.UsageError{Err: fmt.Errorf("topic delete removes the records of %s for good; say so with --yes", strings.Join(args, ", "))}
		}
		return broker.asked(cmd, func(ctx context.Context, c *kadm.Client) error {
			answers, err := c.DeleteTopics(viaAnyBroker(ctx), args...)
			if err != nil {
				return refusal("delete topics", err, "")
			}
			o := cli.Outcomes(cmd, *form)
			for _, a := range answers.Sorted() {
				if a.Err != nil {
					o.Failed(refusal("delete topic "+a.Topic, a.Err, a.ErrMessage))
					continue
				}
				o.Did(map[string]any{"topic": a.Topic}, "%s deleted", a.Topic)
			}
			return o.End()
		})
	}
	return cmd
}

// topicRow is a topic as list and describe show it.
type topicRow struct {
	Name       string            `json:"name"`
	ID         string            `json:"id"`
	Internal   bool              `json:"internal"`
	Replicas   int               `json:"replicas"`
	Configs    map[string]string `json:"configs,omitempty"` // those that differ from the default
	Partitions []partitionRow    `json:"partitions"`
	Scaling    []string          `json:"scaling,omitempty"` // what of a topic with scale=ordered waits, and for what
}

type partitionRow struct {
	Partition int32   `json:"partition"`
	Leader    int32   `json:"leader"`
	Epoch     int32   `json:"leaderEpoch"`
	Replicas  []int32 `json:"replicas"`
	InSync    []int32 `json:"inSync"`
	Start     int64   `json:"start"` // the first offset kept
	End       int64   `json:"end"`   // one past the last record; -1 is unknown
	Error     string  `json:"error,omitempty"`
}

// topicID is an id as Kafka prints it: fit for URLs, and without padding.
func topicID(id kadm.TopicID) string { return base64.RawURLEncoding.EncodeToString(id[:]) }

func (t topicRow) records() (n int64) {
	for _, p := range t.Partitions {
		n += max(p.End-p.Start, 0)
	}
	return n
}

// leaderless says that err, of a list of offsets, is about partitions without a
// leader at most. These have none to tell, and the others are in the list.
func leaderless(err error) bool {
	var some *kadm.ShardErrors
	return err == nil || errors.As(err, &some)
}

// topics are the topics named, or all.
func topics(ctx context.Context, c *kadm.Client, names ...string) ([]topicRow, error) {
	details, err := c.ListTopicsWithInternal(ctx, names...)
	if err != nil {
		return nil, refusal("list topics", err, "")
	}
	var errs []error
	known := details.Names()
	slices.Sort(known)
	for _, name := range known {
		if d := details[name]; d.Err != nil {
			errs = append(errs, refusal("topic "+name, d.Err, ""))
		}
	}
	if len(errs) > 0 {
		return nil, cli.Together(errs)
	}
	var starts, ends kadm.ListedOffsets
	if len(known) > 0 {
		if starts, err = c.ListStartOffsets(ctx, known...); !leaderless(err) {
			return nil, refusal("list offsets", err, "")
		}
		if ends, err = c.ListEndOffsets(ctx, known...); !leaderless(err) {
			return nil, refusal("list offsets", err, "")
		}
	}
	rows := []topicRow{}
	for _, name := range known {
		d := details[name]
		t := topicRow{Name: name, ID: topicID(d.ID), Internal: d.IsInternal, Replicas: d.Partitions.NumReplicas()}
		for _, p := range d.Partitions.Sorted() {
			row := partitionRow{Partition: p.Partition, Leader: p.Leader, Epoch: p.LeaderEpoch, Replicas: p.Replicas, InSync: p.ISR, Start: -1, End: -1}
			if o, ok := starts.Lookup(name, p.Partition); ok && o.Err == nil {
				row.Start = o.Offset
			}
			if o, ok := ends.Lookup(name, p.Partition); ok && o.Err == nil {
				row.End = o.Offset
			}
			if p.Err != nil {
				row.Error = p.Err.Error()
			}
			t.Partitions = append(t.Partitions, row)
		}
		rows = append(rows, t)
	}
	return rows, nil
}

func newTopicList() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List topics",
		Example: `  sluice topic list
  sluice topic list --internal -o json`,
		Args: cobra.NoArgs,
	}
	broker, form := withBroker(cmd), cli.WithOutput(cmd)
	internal := cmd.Flags().Bool("internal", false, "internal topics too")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return broker.asked(cmd, func(ctx context.Context, c *kadm.Client) error {
			all, err := topics(ctx, c)
			if err != nil {
				return err
			}
			all = slices.DeleteFunc(all, func(t topicRow) bool { return t.Internal && !*internal })
			if *form == "json" {
				return cli.WriteJSON(cmd.OutOrStdout(), all)
			}
			var rows [][]string
			for _, t := range all {
				rows = append(rows, []string{t.Name, fmt.Sprint(len(t.Partitions)), fmt.Sprint(t.Replicas), fmt.Sprint(t.records())})
			}
			return cli.Table(cmd.OutOrStdout(), "NAME PARTITIONS REPLICAS OFFSETS", rows)
		})
	}
	return cmd
}

func newTopicDescribe() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "describe NAME...",
		Short: "Show a topic's partitions, offsets and configs",
		Example: `  sluice topic describe orders
  sluice topic describe orders --all-configs -o json`,
		Args: cobra.MinimumNArgs(1),
	}
	broker, form := withBroker(cmd), cli.WithOutput(cmd)
	everything := cmd.Flags().Bool("all-configs", false, "defaults too")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return broker.asked(cmd, func(ctx context.Context, c *kadm.Client) error {
			found, err := topics(ctx, c, args...)
			if err != nil {
				return err
			}
			if err := addConfigs(ctx, c, found, *everything); err != nil {
				return err
			}
			if err := addScaling(ctx, c, found); err != nil {
				return err
			}
			if *form == "json" {
				return cli.WriteJSON(cmd.OutOrStdout(), found)
			}
			for i, t := range found {
				if i > 0 {
					fmt.Fprintln(cmd.OutOrStdout())
				}
				if err := writeTopic(cmd.OutOrStdout(), t); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return cmd
}

// addConfigs adds the configs that were set, or all.
func addConfigs(ctx context.Context, c *kadm.Client, to []topicRow, all bool) error {
	var names []string
	for _, t := range to {
		names = append(names, t.Name)
	}
	configs, err := c.DescribeTopicConfigs(ctx, names...)
	if err != nil {
		return refusal("describe configs", err, "")
	}
	for i := range to {
		r, err := configs.On(to[i].Name, nil)
		if err != nil {
			return refusal("describe configs of "+to[i].Name, err, r.ErrMessage)
		}
		to[i].Configs = map[string]string{}
		for _, one := range r.Configs {
			if all || one.Source.String() == "DYNAMIC_TOPIC_CONFIG" {
				to[i].Configs[one.Key] = one.MaybeValue()
			}
		}
	}
	return nil
}

func writeTopic(w io.Writer, t topicRow) error {
	fmt.Fprintf(w, "topic %s, id %s, %d partitions, %d replicas\n", t.Name, t.ID, len(t.Partitions), t.Replicas)
	for _, k := range sortedKeys(t.Configs) {
		fmt.Fprintf(w, "  %s=%s\n", k, terminal.Escape(t.Configs[k]))
	}
	for _, line := range t.Scaling {
		fmt.Fprintf(w, "  %s\n", terminal.Escape(line))
	}
	var rows [][]string
	for _, p := range t.Partitions {
		rows = append(rows, []string{fmt.Sprint(p.Partition), fmt.Sprint(p.Leader), fmt.Sprint(p.Epoch), numbers(p.Replicas), numbers(p.InSync),
			fmt.Sprint(p.Start), fmt.Sprint(p.End), cli.OrDash(p.Error)})
	}
	return cli.Table(w, "PARTITION LEADER EPOCH REPLICAS IN-SYNC START END ERROR", rows)
}

func sortedKeys(m map[string]string) []string {
	keys := make([]string, 0, len(m))
	for k := range m {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}

func numbers(ns []int32) string {
	words := make([]string, len(ns))
	for i, n := range ns {
		words[i] = fmt.Sprint(n)
	}
	return strings.Join(words, ",")
}

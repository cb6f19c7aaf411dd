package kafkaclient

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/kafka/kafkatag"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/internal/topic/offsetgap"
)

// CreateTopics creates the named topics, or only validates the request if dry.
func CreateTopics(cmd *cobra.Command, broker *BrokerFlags, form string, names []string, partitions int32, replicas int16, config []string, dry bool) error {
	configs, err := Pairs("config", config)
	if err != nil {
		return err
	}
	return broker.Requested(cmd, func(ctx context.Context, client *kgo.Client) error {
		c := kadm.NewClient(client)
		create, done := c.CreateTopics, "created"
		if dry {
			create, done = c.ValidateCreateTopics, "would be created"
		}
		answers, err := create(ViaAnyBroker(ctx), partitions, replicas, configs, names...)
		if err != nil {
			return Refusal("create topics", err, "")
		}
		o := cli.Outcomes(cmd, form)
		for _, a := range answers.Sorted() {
			if a.Err != nil {
				o.Failed(Refusal("create topic "+a.Topic, a.Err, a.ErrMessage))
				continue
			}
			o.Did(map[string]any{"topic": a.Topic, "id": TopicID(a.ID), "partitions": a.NumPartitions, "replicas": a.ReplicationFactor},
				"%s %s: %s, %s", a.Topic, done, plural.Count(a.NumPartitions, "partition"), plural.Count(a.ReplicationFactor, "replica"))
			if a.ReplicationFactor == 2 && !dry {
				NoteTwoReplicas(ctx, client, cmd.ErrOrStderr(), a.Topic)
			}
		}
		WarnNoEffect(cmd.ErrOrStderr(), "topics", configs)
		return o.End()
	})
}

// DeleteTopics deletes the named topics.
func DeleteTopics(cmd *cobra.Command, broker *BrokerFlags, form string, names []string) error {
	return broker.Asked(cmd, func(ctx context.Context, c *kadm.Client) error {
		answers, err := c.DeleteTopics(ViaAnyBroker(ctx), names...)
		if err != nil {
			return Refusal("delete topics", err, "")
		}
		o := cli.Outcomes(cmd, form)
		for _, a := range answers.Sorted() {
			if a.Err != nil {
				o.Failed(Refusal("delete topic "+a.Topic, a.Err, a.ErrMessage))
				continue
			}
			o.Did(map[string]any{"topic": a.Topic}, "%s deleted", a.Topic)
		}
		return o.End()
	})
}

// TopicRow is a topic as list and describe show it.
type TopicRow struct {
	Name       string            `json:"name"`
	ID         string            `json:"id"`
	Internal   bool              `json:"internal"`
	Replicas   int               `json:"replicas"`          // of partition 0, as in Kafka's tools
	Configs    map[string]string `json:"configs,omitempty"` // those that differ from the default
	Partitions []PartitionRow    `json:"partitions"`
	Scaling    []string          `json:"scaling,omitempty"` // what of a topic with scale=ordered waits, and for what

	OffsetsUnknown bool `json:"offsetsUnknown,omitempty"` // a partition's Start or End is -1
}

// replicasText is a range if the partitions differ, so that one count does not hide a partition with fewer.
func (t TopicRow) replicasText() string {
	fewest, most := t.Replicas, t.Replicas
	for _, p := range t.Partitions {
		fewest, most = min(fewest, len(p.Replicas)), max(most, len(p.Replicas))
	}
	if fewest == most {
		return fmt.Sprint(most)
	}
	return fmt.Sprintf("%d-%d", fewest, most)
}

type PartitionRow struct {
	Partition int32   `json:"partition"`
	Leader    int32   `json:"leader"`
	Epoch     int32   `json:"leaderEpoch"`
	Replicas  []int32 `json:"replicas"`
	InSync    []int32 `json:"inSync"`
	Start     int64   `json:"start"` // the first offset kept
	End       int64   `json:"end"`   // one past the last record; -1 is unknown
	Error     string  `json:"error,omitempty"`

	ThirdVoter *kafkatag.ThirdVoter `json:"thirdVoter,omitempty"` // only describe asks for it
	Tier       *tierstore.Usage     `json:"tier,omitempty"`
	Gaps       offsetgap.List       `json:"gaps,omitempty"`
}

// TopicNames returns the name of each topic.
func TopicNames(topics []TopicRow) (names []string) {
	for _, t := range topics {
		names = append(names, t.Name)
	}
	return names
}

// TopicID is an id as Kafka prints it: fit for URLs, and without padding.
func TopicID(id kadm.TopicID) string { return base64.RawURLEncoding.EncodeToString(id[:]) }

// Records counts the offsets of the partitions whose start and end are known, without their gaps.
func (t TopicRow) Records() (n int64) {
	for _, p := range t.Partitions {
		if p.Start >= 0 {
			n += p.Gaps.Count(p.Start, p.End)
		}
	}
	return n
}

// Leaderless says that err, of a list of offsets, is about partitions without a
// leader at most. These have none to tell, and the others are in the list.
func Leaderless(err error) bool {
	var some *kadm.ShardErrors
	return err == nil || errors.As(err, &some)
}

// Topics are the topics named, or all.
func Topics(ctx context.Context, c *kadm.Client, names ...string) ([]TopicRow, error) {
	details, err := c.ListTopicsWithInternal(ctx, names...)
	if err != nil {
		return nil, Refusal("list topics", err, "")
	}
	var errs []error
	known := details.Names()
	slices.Sort(known)
	for _, name := range known {
		if d := details[name]; d.Err != nil {
			errs = append(errs, Refusal("topic "+name, d.Err, ""))
		}
	}
	if len(errs) > 0 {
		return nil, errors.Join(errs...)
	}
	var starts, ends kadm.ListedOffsets
	if len(known) > 0 {
		if starts, err = c.ListStartOffsets(ctx, known...); !Leaderless(err) {
			return nil, Refusal("list offsets", err, "")
		}
		if ends, err = c.ListEndOffsets(ctx, known...); !Leaderless(err) {
			return nil, Refusal("list offsets", err, "")
		}
	}
	rows := []TopicRow{}
	for _, name := range known {
		d := details[name]
		t := TopicRow{Name: name, ID: TopicID(d.ID), Internal: d.IsInternal, Replicas: len(d.Partitions[0].Replicas)}
		for _, p := range d.Partitions.Sorted() {
			row := PartitionRow{Partition: p.Partition, Leader: p.Leader, Epoch: p.LeaderEpoch, Replicas: p.Replicas, InSync: p.ISR, Start: -1, End: -1}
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
			t.OffsetsUnknown = t.OffsetsUnknown || row.Start < 0 || row.End < 0
		}
		rows = append(rows, t)
	}
	return rows, nil
}

// PrintTopicList prints one row for each topic.
func PrintTopicList(cmd *cobra.Command, broker *BrokerFlags, form string, internal bool) error {
	return broker.Requested(cmd, func(ctx context.Context, cl *kgo.Client) error {
		all, err := Topics(ctx, kadm.NewClient(cl))
		if err != nil {
			return err
		}
		all = slices.DeleteFunc(all, func(t TopicRow) bool { return t.Internal && !internal })
		addGaps(ctx, cl, cmd.ErrOrStderr(), all)
		if form == "json" {
			return cli.WriteJSON(cmd.OutOrStdout(), all)
		}
		var rows [][]string
		for _, t := range all {
			rows = append(rows, []string{t.Name, fmt.Sprint(len(t.Partitions)), t.replicasText(), sumText(t.Records(), t.OffsetsUnknown)})
		}
		if slices.ContainsFunc(all, func(t TopicRow) bool { return t.OffsetsUnknown }) {
			cmd.PrintErrln("warning: some offsets are unknown (-) or incomplete (+); see sluice topic describe NAME")
		}
		return cli.Table(cmd.OutOrStdout(), "NAME PARTITIONS REPLICAS OFFSETS", rows)
	})
}

// PrintTopics prints the partitions and configs of the named topics.
func PrintTopics(cmd *cobra.Command, broker *BrokerFlags, form string, names []string, everything bool) error {
	return broker.Requested(cmd, func(ctx context.Context, client *kgo.Client) error {
		c := kadm.NewClient(client)
		found, err := Topics(ctx, c, names...)
		if err != nil {
			return err
		}
		if err := AddConfigs(ctx, c, found, everything); err != nil {
			return err
		}
		addGaps(ctx, client, cmd.ErrOrStderr(), found)
		for i := range found {
			addThirdVoters(ctx, client, cmd.ErrOrStderr(), &found[i])
			addTier(ctx, client, &found[i])
		}
		if err := addScaling(ctx, client, cmd.ErrOrStderr(), found); err != nil {
			return err
		}
		if form == "json" {
			return cli.WriteJSON(cmd.OutOrStdout(), found)
		}
		for i, t := range found {
			if i > 0 {
				_, _ = fmt.Fprintln(cmd.OutOrStdout())
			}
			if err := writeTopic(cmd.OutOrStdout(), t); err != nil {
				return err
			}
		}
		return nil
	})
}

// AddConfigs adds the configs that were set, or all.
func AddConfigs(ctx context.Context, c *kadm.Client, to []TopicRow, all bool) error {
	configs, err := c.DescribeTopicConfigs(ctx, TopicNames(to)...)
	if err != nil {
		return Refusal("describe configs", err, "")
	}
	for i := range to {
		r, err := configs.On(to[i].Name, nil)
		if err != nil {
			return Refusal("describe configs of "+to[i].Name, err, r.ErrMessage)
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

func writeTopic(w io.Writer, t TopicRow) error {
	_, _ = fmt.Fprintf(w, "topic %s, id %s, %d partitions, %s replicas\n", t.Name, t.ID, len(t.Partitions), t.replicasText())
	for _, k := range slices.Sorted(maps.Keys(t.Configs)) {
		_, _ = fmt.Fprintf(w, "  %s=%s\n", k, terminal.Escape(t.Configs[k]))
	}
	for _, line := range t.Scaling {
		_, _ = fmt.Fprintf(w, "  %s\n", terminal.Escape(line))
	}
	var rows [][]string
	for _, p := range t.Partitions {
		rows = append(rows, []string{fmt.Sprint(p.Partition), fmt.Sprint(p.Leader), fmt.Sprint(p.Epoch), Numbers(p.Replicas), cli.OrDash(Numbers(p.InSync)),
			fmt.Sprint(p.Start), fmt.Sprint(p.End), cli.OrDash(p.Error)})
	}
	if err := cli.Table(w, "PARTITION LEADER EPOCH REPLICAS IN-SYNC START END ERROR", rows); err != nil {
		return err
	}
	if err := writeThirdVoters(w, t); err != nil {
		return err
	}
	return writeTier(w, t)
}

func Numbers(ns []int32) string {
	words := make([]string, len(ns))
	for i, n := range ns {
		words[i] = fmt.Sprint(n)
	}
	return strings.Join(words, ",")
}

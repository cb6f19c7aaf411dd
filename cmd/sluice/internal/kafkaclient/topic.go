package kafkaclient

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/kafka/kafkaadmin"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/internal/text/terminal"
)

// CreateTopics creates the named topics, or only validates the request if dry.
func CreateTopics(cmd *cobra.Command, broker *BrokerFlags, form string, names []string, partitions int32, replicas int16, config []string, dry bool) error {
	configs, err := Pairs("config", config)
	if err != nil {
		return err
	}
	return broker.Requested(cmd, func(ctx context.Context, client *kgo.Client) error {
		done := "created"
		if dry {
			done = "would be created"
		}
		topic := kafkaadmin.NewTopic{Partitions: partitions, Replicas: replicas, Configs: configs, DryRun: dry}
		results, err := kafkaadmin.CreateTopics(ViaAnyBroker(ctx), client, topic, kafkaadmin.DefaultTimeout, names...)
		if err != nil {
			return Refusal("create topics", err, "")
		}
		o := cli.Outcomes(cmd, form)
		for _, r := range succeeded(o, "create topic", results) {
			o.Did(map[string]any{"topic": r.Name, "id": r.ID, "partitions": r.Partitions, "replicas": r.Replicas},
				"%s %s: %s, %s", r.Name, done, plural.Count(r.Partitions, "partition"), plural.Count(r.Replicas, "replica"))
			if r.Replicas == 2 && !dry {
				NoteTwoReplicas(ctx, client, cmd.ErrOrStderr(), r.Name)
			}
		}
		WarnNoEffect(cmd.ErrOrStderr(), "topics", configs)
		return o.End()
	})
}

// succeeded returns the results without an error, and reports the others to o.
func succeeded(o *cli.Outcome, what string, results []kafkaadmin.Result) (done []kafkaadmin.Result) {
	for _, r := range results {
		if r.Err != nil {
			o.Failed(Refusal(what+" "+r.Name, r.Err, ""))
		} else {
			done = append(done, r)
		}
	}
	return done
}

// DeleteTopics deletes the named topics.
func DeleteTopics(cmd *cobra.Command, broker *BrokerFlags, form string, names []string) error {
	return broker.Requested(cmd, func(ctx context.Context, cl *kgo.Client) error {
		results, err := kafkaadmin.DeleteTopics(ViaAnyBroker(ctx), cl, kafkaadmin.DefaultTimeout, names...)
		if err != nil {
			return Refusal("delete topics", err, "")
		}
		o := cli.Outcomes(cmd, form)
		for _, r := range succeeded(o, "delete topic", results) {
			o.Did(map[string]any{"topic": r.Name}, "%s deleted", r.Name)
		}
		return o.End()
	})
}

// replicasText is a range if the partitions differ, so that one count does not hide a partition with fewer.
func replicasText(t kafkaadmin.Topic) string {
	fewest, most := t.Replicas, t.Replicas
	for _, p := range t.Partitions {
		fewest, most = min(fewest, len(p.Replicas)), max(most, len(p.Replicas))
	}
	if fewest == most {
		return fmt.Sprint(most)
	}
	return fmt.Sprintf("%d-%d", fewest, most)
}

// PrintTopicList prints one row for each topic.
func PrintTopicList(cmd *cobra.Command, broker *BrokerFlags, form string, internal bool) error {
	return broker.Requested(cmd, func(ctx context.Context, cl *kgo.Client) error {
		all, err := kafkaadmin.DescribeTopics(ctx, kadm.NewClient(cl))
		if err != nil {
			return Worded(err)
		}
		all = slices.DeleteFunc(all, func(t kafkaadmin.Topic) bool { return t.Internal && !internal })
		warnOfGaps(cmd.ErrOrStderr(), kafkaadmin.AddGaps(ctx, cl, all))
		if form == "json" {
			return cli.WriteJSON(cmd.OutOrStdout(), all)
		}
		var rows [][]string
		for _, t := range all {
			rows = append(rows, []string{t.Name, fmt.Sprint(len(t.Partitions)), replicasText(t), sumText(t.Records(), t.OffsetsUnknown)})
		}
		if slices.ContainsFunc(all, func(t kafkaadmin.Topic) bool { return t.OffsetsUnknown }) {
			cmd.PrintErrln("warning: some offsets are unknown (-) or incomplete (+); see sluice topic describe NAME")
		}
		return cli.Table(cmd.OutOrStdout(), "NAME PARTITIONS REPLICAS OFFSETS", rows)
	})
}

// PrintTopics prints the partitions and configs of the named topics.
func PrintTopics(cmd *cobra.Command, broker *BrokerFlags, form string, names []string, everything bool) error {
	return broker.Requested(cmd, func(ctx context.Context, client *kgo.Client) error {
		c := kadm.NewClient(client)
		found, err := kafkaadmin.DescribeTopics(ctx, c, names...)
		if err != nil {
			return Worded(err)
		}
		if err := kafkaadmin.AddConfigs(ctx, c, found, everything); err != nil {
			return Worded(err)
		}
		warnOfGaps(cmd.ErrOrStderr(), kafkaadmin.AddGaps(ctx, client, found))
		for i := range found {
			addThirdVoters(ctx, client, cmd.ErrOrStderr(), &found[i])
			kafkaadmin.AddTier(ctx, client, &found[i])
		}
		addScaling(ctx, client, cmd.ErrOrStderr(), found)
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

func writeTopic(w io.Writer, t kafkaadmin.Topic) error {
	_, _ = fmt.Fprintf(w, "topic %s, id %s, %d partitions, %s replicas\n", t.Name, t.ID, len(t.Partitions), replicasText(t))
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

// writeExtraTable writes a table after an empty line, unless it has no rows.
func writeExtraTable(w io.Writer, head string, rows [][]string) error {
	if rows == nil {
		return nil
	}
	_, _ = fmt.Fprintln(w) // the table reports a broken writer
	return cli.Table(w, head, rows)
}

func writeTier(w io.Writer, t kafkaadmin.Topic) error {
	var rows [][]string
	for _, p := range t.Partitions {
		if u := p.Tier; u != nil {
			rows = append(rows, []string{fmt.Sprint(p.Partition), fmt.Sprint(u.LocalStart), fmt.Sprint(u.TieredEnd),
				humanize.IBytes(uint64(u.LocalBytes)), humanize.IBytes(uint64(u.TieredBytes)), humanize.IBytes(uint64(u.UploadLagBytes))})
		}
	}
	return writeExtraTable(w, "PARTITION LOCAL-START TIERED-END LOCAL TIERED UPLOAD-LAG", rows)
}

func warnOfGaps(warn io.Writer, err error) {
	if err != nil {
		_, _ = fmt.Fprintln(warn, "warning: the counts may include offsets without records:", Worded(err))
	}
}

// NoteTwoReplicas says whether the partitions of topic that have two replicas have a third voter,
// which users of Kafka do not expect, and returns the voters.
func NoteTwoReplicas(ctx context.Context, client kmsg.Requestor, w io.Writer, topic string) kafkaadmin.ThirdVoters {
	v := kafkaadmin.AskThirdVoters(ctx, client, topic)
	with := 0
	for _, voter := range v {
		if voter != nil {
			with++
		}
	}
	if with > 0 {
		_, _ = fmt.Fprintf(w, "note: %s has 2 replicas and a third voter, so it is stored 3 times and stays available with one node down\n", topic)
	}
	if with < len(v) {
		_, _ = fmt.Fprintf(w, "warning: %d of the partitions of %s have 2 replicas and no third voter, so they stop with either node; see sluice cluster health\n", len(v)-with, topic)
	}
	return v
}

func addThirdVoters(ctx context.Context, client kmsg.Requestor, warn io.Writer, t *kafkaadmin.Topic) {
	if !t.HasTwoReplicas() {
		return
	}
	voters := NoteTwoReplicas(ctx, client, warn, t.Name)
	for i := range t.Partitions {
		t.Partitions[i].ThirdVoter = voters[t.Partitions[i].Partition]
	}
}

func writeThirdVoters(w io.Writer, t kafkaadmin.Topic) error {
	var rows [][]string
	for _, p := range t.Partitions {
		if v := p.ThirdVoter; v != nil {
			rows = append(rows, []string{fmt.Sprint(p.Partition), fmt.Sprint(v.Broker), strconv.FormatBool(v.InSync)})
		}
	}
	return writeExtraTable(w, "PARTITION THIRD-VOTER IN-SYNC", rows)
}

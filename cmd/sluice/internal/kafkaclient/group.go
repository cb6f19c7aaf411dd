package kafkaclient

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/kafka/kafkaadmin"
	"github.com/sluicehq/sluice/internal/pipeline/rewind"
)

// PrintGroupList prints one row for each group in one of states, or in any state.
func PrintGroupList(cmd *cobra.Command, broker *BrokerFlags, form string, states []string) error {
	return broker.Requested(cmd, func(ctx context.Context, cl *kgo.Client) error {
		listed, failed := kafkaadmin.ListGroups(ctx, cl, states...)
		found := withLag(ctx, cl, cmd.ErrOrStderr(), listed)
		var rows [][]string
		for _, g := range found {
			rows = append(rows, []string{g.Group, cli.OrDash(g.State), g.Type, fmt.Sprint(g.Coordinator), Known(g.Lag)})
		}
		return errors.Join(cli.TableOrJSON(cmd.OutOrStdout(), form, found, "NAME STATE TYPE COORDINATOR LAG", rows), Worded(failed))
	})
}

// DeleteGroups deletes the named groups, or only their offsets for topic if it is set.
func DeleteGroups(cmd *cobra.Command, broker *BrokerFlags, form string, names []string, topic string) error {
	return broker.ForGroups(names...).Asked(cmd, func(ctx context.Context, c *kadm.Client) error {
		if topic != "" {
			return DeleteOffsets(ctx, c, cli.Outcomes(cmd, form), topic, names)
		}
		results, err := kafkaadmin.DeleteGroups(ctx, c, names...)
		if err != nil {
			return Refusal("delete groups", err, "")
		}
		o := cli.Outcomes(cmd, form)
		for _, r := range succeeded(o, "delete group", results) {
			o.Did(map[string]any{"group": r.Name}, "%s deleted", r.Name)
		}
		return o.End()
	})
}

// DeleteOffsets deletes what the groups have committed in topic, which is TOPIC or TOPIC:0,1.
func DeleteOffsets(ctx context.Context, c *kadm.Client, o *cli.Outcome, topic string, groups []string) error {
	only, err := parseSelections(topic)
	if err != nil {
		return err
	}
	partitions, err := kafkaadmin.Select(ctx, c, only...)
	if err != nil {
		return wordSelection(err)
	}
	for _, g := range groups {
		if err := kafkaadmin.DeleteOffsets(ctx, c, g, partitions); err != nil {
			o.Failed(Refusal("delete offsets of group "+g, err, ""))
			continue
		}
		o.Did(map[string]any{"group": g, "topic": topic}, "%s: offsets of %s deleted", g, topic)
	}
	return o.End()
}

// SeekGroup resets the committed offsets of group and prints them before and after.
func SeekGroup(cmd *cobra.Command, broker *BrokerFlags, form, group, to string, only []string, dry bool) error {
	target, err := parseTarget(to)
	if err != nil {
		return err
	}
	return broker.ForGroups(group).Requested(cmd, func(ctx context.Context, cl *kgo.Client) error {
		rows, err := Seek(ctx, cl, cmd.ErrOrStderr(), kafkaadmin.Reset{Group: group, To: target}, only, dry)
		if err != nil {
			return err
		}
		var lines [][]string
		for _, r := range rows {
			lines = append(lines, []string{r.Topic, fmt.Sprint(r.Partition), Known(r.Before), fmt.Sprint(r.After)})
		}
		return cli.TableOrJSON(cmd.OutOrStdout(), form, rows, "TOPIC PARTITION BEFORE AFTER", lines)
	})
}

// Seek plans r for the values of --topic in only, and commits the plan unless dry.
func Seek(ctx context.Context, cl *kgo.Client, warn io.Writer, r kafkaadmin.Reset, only []string, dry bool) (moves []kafkaadmin.Move, err error) {
	if r.Only, err = parseSelections(only...); err != nil {
		return nil, err
	}
	plan, err := r.Plan(ctx, cl)
	if plan.OnlyShowsLag {
		_, _ = fmt.Fprintln(warn, "warning: a topic channel shows its lag in this group, and does not follow its offsets; see docs/pipelines/lake.md#write-a-topic-again")
	}
	_, hasMembers := errors.AsType[*kafkaadmin.MembersError](err)
	switch {
	case hasMembers, errors.Is(err, kafkaadmin.ErrShareGroup):
		return nil, fmt.Errorf("seek group %s: %w", r.Group, err)
	case errors.Is(err, kafkaadmin.ErrNoOffsets):
		return nil, fmt.Errorf("seek group %s: %w; name a topic with --topic", r.Group, err)
	case err != nil || dry:
		return plan.Moves, wordSelection(err)
	}
	return plan.Moves, Refusal("seek group "+r.Group, plan.Commit(ctx, cl), "")
}

// parseSelections reads values of --topic: TOPIC or TOPIC:0,1.
func parseSelections(values ...string) (only []kafkaadmin.Selection, err error) {
	for _, value := range values {
		name, list, some := strings.Cut(value, ":")
		s := kafkaadmin.Selection{Topic: name}
		for p := range strings.FieldsFuncSeq(strings.ReplaceAll(list, " ", ""), func(r rune) bool { return r == ',' }) {
			n, err := strconv.ParseInt(p, 10, 32)
			if err != nil {
				return nil, noPartition(value, p)
			}
			s.Partitions = append(s.Partitions, int32(n))
		}
		if some && len(s.Partitions) == 0 { // it would select all
			return nil, noPartition(value, "")
		}
		only = append(only, s)
	}
	return only, nil
}

func noPartition(topic, partition string) error {
	return fmt.Errorf("--topic %s: the topic has no partition %q; want TOPIC or TOPIC:0,1", topic, partition)
}

// wordSelection is Worded for an operation on the partitions of --topic.
func wordSelection(err error) error {
	if missing, ok := errors.AsType[*kafkaadmin.NoPartitionError](err); ok {
		return noPartition(missing.Topic, fmt.Sprint(missing.Partition))
	}
	return Worded(err)
}

// parseTarget also takes the times of "source rewind", whose local zone and "ago" only a command knows.
func parseTarget(s string) (kafkaadmin.Target, error) {
	t, err := kafkaadmin.ParseTarget(s)
	if err == nil {
		return t, nil
	}
	if !strings.HasPrefix(s, "@") {
		return kafkaadmin.Target{}, &cli.UsageError{Err: fmt.Errorf("--to %w", err)}
	}
	r, err := rewind.ParseRequest(s, nil, time.Now())
	if err != nil {
		return kafkaadmin.Target{}, &cli.UsageError{Err: err}
	}
	return kafkaadmin.Target{Kind: kafkaadmin.AtTime, N: max(r.Time.UnixMilli(), 0)}, nil
}

package kafkaclient

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/kafka/kafkaadmin"
	"github.com/sluicehq/sluice/internal/kafka/laggroup"
	"github.com/sluicehq/sluice/internal/text/plural"
)

// PrintGroupList prints one row for each group in one of states, or in any state.
func PrintGroupList(cmd *cobra.Command, broker *BrokerFlags, form string, states []string) error {
	return broker.Requested(cmd, func(ctx context.Context, cl *kgo.Client) error {
		listed, failed := ListGroups(ctx, cl, states...)
		found := withLag(ctx, cl, cmd.ErrOrStderr(), listed)
		var rows [][]string
		for _, g := range found {
			rows = append(rows, []string{g.Group, cli.OrDash(g.State), g.Type, fmt.Sprint(g.Coordinator), Known(g.Lag)})
		}
		return errors.Join(cli.TableOrJSON(cmd.OutOrStdout(), form, found, "NAME STATE TYPE COORDINATOR LAG", rows), failed)
	})
}

// DeleteGroups deletes the named groups, or only their offsets for topic if it is set.
func DeleteGroups(cmd *cobra.Command, broker *BrokerFlags, form string, names []string, topic string) error {
	return broker.ForGroups(names...).Asked(cmd, func(ctx context.Context, c *kadm.Client) error {
		if topic != "" {
			return DeleteOffsets(ctx, c, cli.Outcomes(cmd, form), topic, names)
		}
		answers, err := c.DeleteGroups(ctx, names...)
		if err != nil {
			return Refusal("delete groups", err, "")
		}
		o := cli.Outcomes(cmd, form)
		for _, a := range answers.Sorted() {
			if a.Err != nil {
				o.Failed(Refusal("delete group "+a.Group, a.Err, ""))
				continue
			}
			o.Did(map[string]any{"group": a.Group}, "%s deleted", a.Group)
		}
		return o.End()
	})
}

func DeleteOffsets(ctx context.Context, c *kadm.Client, o *cli.Outcome, topic string, groups []string) error {
	rows, err := wanted(ctx, c, nil, []string{topic})
	if err != nil {
		return err
	}
	set := kadm.TopicsSet{}
	for _, row := range rows {
		set.Add(row.Topic, row.Partition)
	}
	for _, g := range groups {
		answers, err := c.DeleteOffsets(ctx, g, set)
		if err == nil {
			err = answers.Error()
		}
		if err != nil {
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
		if onlyShowsLag(ctx, cl, group) {
			cmd.PrintErrln("warning: a topic channel shows its lag in this group, and does not follow its offsets; see docs/pipelines/lake.md#write-a-topic-again")
		}
		rows, err := Seek(ctx, cl, group, only, target, dry)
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

// onlyShowsLag reports whether a topic channel has committed the group's offsets.
func onlyShowsLag(ctx context.Context, cl *kgo.Client, group string) bool {
	committed, _ := kadm.NewClient(cl).FetchOffsets(ctx, group) // the seek reports what fails
	return slices.ContainsFunc(committed.Sorted(), func(o kadm.OffsetResponse) bool { return o.Metadata == laggroup.Metadata })
}

// Seek moves a group's offsets, within what the partitions hold.
func Seek(ctx context.Context, cl *kgo.Client, group string, only []string, to kafkaadmin.Target, dry bool) ([]kafkaadmin.Move, error) {
	c := kadm.NewClient(cl)
	committed, err := unused(ctx, cl, group)
	if err != nil {
		return nil, err
	}
	rows, err := wanted(ctx, c, committed, only)
	if err != nil {
		return nil, err
	}
	if len(rows) == 0 {
		return nil, fmt.Errorf("seek group %s: it has no committed offsets; name a topic with --topic", group)
	}
	return rows, move(ctx, cl, group, rows, to, dry)
}

// SeekPlanned moves a group's offsets to where the rows say, within what the
// partitions hold.
func SeekPlanned(ctx context.Context, cl *kgo.Client, group string, rows []kafkaadmin.Move, dry bool) error {
	committed, err := unused(ctx, cl, group)
	if err != nil {
		return err
	}
	for i, r := range rows {
		rows[i].Before = kafkaadmin.MoveFrom(committed, r.Topic, r.Partition).Before
	}
	return move(ctx, cl, group, rows, kafkaadmin.Target{Kind: kafkaadmin.AsPlanned}, dry)
}

// unused answers what a group has committed, and refuses one with members: they
// would commit their own offsets over ours.
func unused(ctx context.Context, cl *kgo.Client, group string) (kadm.OffsetResponses, error) {
	described, failed := kafkaadmin.DescribeGroupsOfAnyType(ctx, cl, []string{group})
	if err := failed[group]; err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return nil, Refusal("describe group "+group, err, "")
	}
	for _, g := range described {
		if g.Type == "share" {
			return nil, fmt.Errorf("seek group %s: it is a share group, which has no committed offsets", group)
		}
		if len(g.Members) > 0 {
			return nil, fmt.Errorf("seek group %s: it has %s; stop the consumers first", group, plural.Count(len(g.Members), "member"))
		}
	}
	committed, err := kadm.NewClient(cl).FetchOffsets(ctx, group)
	return committed, Refusal("fetch offsets of group "+group, err, "")
}

// move sets where the rows go, and commits that unless it is dry.
func move(ctx context.Context, cl *kgo.Client, group string, rows []kafkaadmin.Move, to kafkaadmin.Target, dry bool) error {
	c := kadm.NewClient(cl)
	var topics []string
	for _, r := range rows {
		topics = append(topics, r.Topic)
	}
	ends, err := listOffsets(ctx, c.ListEndOffsets, topics)
	if err != nil {
		return Refusal("list offsets", err, "")
	}
	if err := resolve(ctx, cl, to, rows, ends); err != nil || dry {
		return err
	}
	offsets := kadm.Offsets{}
	for _, r := range rows {
		offsets.AddOffset(r.Topic, r.Partition, r.After, -1)
	}
	return Refusal("seek group "+group, c.CommitAllOffsets(ctx, group, offsets), "")
}

// wanted lists the partitions that are to move.
func wanted(ctx context.Context, c *kadm.Client, committed kadm.OffsetResponses, only []string) (rows []kafkaadmin.Move, err error) {
	if len(only) == 0 {
		for _, o := range committed.Sorted() {
			rows = append(rows, kafkaadmin.Move{Topic: o.Topic, Partition: o.Partition, Before: o.At})
		}
		return rows, nil
	}
	for _, one := range only {
		name, list, some := strings.Cut(one, ":")
		found, err := Topics(ctx, c, name)
		if err != nil {
			return nil, err
		}
		picked := strings.Split(strings.ReplaceAll(list, " ", ""), ",")
		for _, p := range picked {
			exists := func(row PartitionRow) bool { return fmt.Sprint(row.Partition) == p }
			if some && p != "" && !slices.ContainsFunc(found[0].Partitions, exists) {
				return nil, fmt.Errorf("--topic %s: the topic has no partition %q; want TOPIC or TOPIC:0,1", one, p)
			}
		}
		for _, p := range found[0].Partitions {
			if !some || slices.Contains(picked, fmt.Sprint(p.Partition)) {
				rows = append(rows, kafkaadmin.MoveFrom(committed, name, p.Partition))
			}
		}
	}
	return rows, nil
}

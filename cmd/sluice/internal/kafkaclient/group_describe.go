package kafkaclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/kafka/kafkaadmin"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/internal/topic/offsetgap/gapquery"
)

// Assignment is a set of partitions as Kafka's tool writes it: orders:0,1;other:2.
func Assignment(set kadm.TopicsSet) string {
	var all []string
	for _, t := range set.Sorted() {
		all = append(all, t.Topic+":"+Numbers(t.Partitions))
	}
	return strings.Join(all, ";")
}

// Groups describes the groups named with where they stand. What cannot be told is
// in the error and hides nothing else; warn is told of partitions without a leader.
func Groups(ctx context.Context, cl *kgo.Client, warn io.Writer, names []string, anyType bool) ([]kafkaadmin.Group, error) {
	c := kadm.NewClient(cl)
	described, failed := describeGroups(ctx, cl, names, anyType)
	rows, topics := kafkaadmin.FetchOffsets(ctx, c, described, failed)
	errs := Refusals(failed)
	if len(topics) > 0 {
		starts, err := c.ListStartOffsets(ctx, topics...)
		ends, err2 := c.ListEndOffsets(ctx, topics...)
		switch {
		case !Leaderless(err):
			errs = append(errs, Refusal("list offsets", err, ""))
		case !Leaderless(err2):
			errs = append(errs, Refusal("list offsets", err2, ""))
		case cmp.Or(err, err2) != nil:
			if ends, err = withLeaderless(ctx, c, warn, ends, topics); err != nil {
				errs = append(errs, Refusal("list topics", err, ""))
			}
		}
		gaps, err := gapquery.All(ctx, cl, ends)
		warnOfGaps(warn, err)
		for i := range rows {
			rows[i].MeasureIn(kafkaadmin.Bounds{Starts: starts, Ends: ends, Gaps: gaps})
		}
	}
	return rows, errors.Join(errs...)
}

// describeGroups leaves out share and streams groups unless anyType is set, as kafka-consumer-groups does.
func describeGroups(ctx context.Context, cl *kgo.Client, names []string, anyType bool) ([]kafkaadmin.Group, map[string]error) {
	if anyType {
		return kafkaadmin.DescribeGroupsOfAnyType(ctx, cl, names)
	}
	return kafkaadmin.DescribeGroups(ctx, kadm.NewClient(cl), names, false)
}

// withLeaderless adds the partitions to a list of ends that are not in it for want of
// a leader, and says which these are.
func withLeaderless(ctx context.Context, c *kadm.Client, warn io.Writer, ends kadm.ListedOffsets, topics []string) (kadm.ListedOffsets, error) {
	details, err := c.ListTopics(ctx, topics...)
	if err != nil {
		return ends, err
	}
	all, without := kadm.ListedOffsets{}, []string(nil)
	for _, t := range details.Sorted() {
		all[t.Topic] = map[int32]kadm.ListedOffset{}
		maps.Copy(all[t.Topic], ends[t.Topic])
		for _, p := range t.Partitions.Sorted() {
			if _, told := ends.Lookup(t.Topic, p.Partition); !told {
				all[t.Topic][p.Partition] = kadm.ListedOffset{Err: kerr.LeaderNotAvailable}
				without = append(without, fmt.Sprintf("%s:%d", t.Topic, p.Partition))
			}
		}
	}
	if len(without) > 0 {
		fmt.Fprintln(warn, "warning: lag is unknown for partitions without a leader:", strings.Join(without, ", "))
	}
	return all, nil
}

// Refusals says of each group why it cannot be described.
func Refusals(failed map[string]error) (errs []error) {
	for _, name := range slices.Sorted(maps.Keys(failed)) {
		errs = append(errs, Refusal("group "+name, failed[name], ""))
	}
	return errs
}

// PrintGroups prints the members, offsets and lag of the named groups.
func PrintGroups(cmd *cobra.Command, broker *BrokerFlags, form string, names []string) error {
	return broker.ForGroups(names...).Requested(cmd, func(ctx context.Context, cl *kgo.Client) error {
		found, failed := Groups(ctx, cl, cmd.ErrOrStderr(), names, true)
		if form == "json" {
			return errors.Join(cli.WriteJSON(cmd.OutOrStdout(), found), failed)
		}
		for i, g := range found {
			if i > 0 {
				fmt.Fprintln(cmd.OutOrStdout())
			}
			if err := writeGroup(cmd.OutOrStdout(), g); err != nil {
				return err
			}
		}
		return failed
	})
}

func writeGroup(w io.Writer, g kafkaadmin.Group) error {
	cli.Caption(w, fmt.Sprintf("%s group %s, %s, protocol %s, coordinator %d, %s, lag %s", g.Type, terminal.Escape(g.Name), g.State,
		terminal.Escape(cli.OrDash(g.Protocol)), g.Coordinator, plural.Count(len(g.Members), "member"), sumText(g.Total, g.LagUnknown)))
	var rows [][]string
	for _, p := range g.Lag {
		row := []string{p.Topic, fmt.Sprint(p.Partition), Known(p.Committed), Known(p.End), Known(p.Lag)}
		if g.Type != "share" {
			row = append(row, cli.OrDash(p.Member), cli.OrDash(p.Host))
		}
		rows = append(rows, append(row, cli.OrDash(p.Error)))
	}
	if g.Type == "share" {
		return cli.Table(w, "TOPIC PARTITION START END LAG ERROR", rows)
	}
	return cli.Table(w, "TOPIC PARTITION COMMITTED END LAG MEMBER HOST ERROR", rows)
}

// Known is a number, or a dash for one that is not known.
func Known(n int64) string {
	if n < 0 {
		return "-"
	}
	return fmt.Sprint(n)
}

// sumText shows a sum of which some parts may be unknown: "7+" is at least 7, and a dash stands
// in for a 0 that nobody has measured.
func sumText(n int64, partial bool) string {
	switch {
	case !partial:
		return fmt.Sprint(n)
	case n == 0:
		return "-"
	}
	return fmt.Sprint(n, "+")
}

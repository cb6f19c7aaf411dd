package kafkaclient

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/kafka/kafkaadmin"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/internal/text/terminal"
)

// Assignment is a set of partitions as Kafka's tool writes it: orders:0,1;other:2.
func Assignment(set kadm.TopicsSet) string {
	var all []string
	for _, t := range set.Sorted() {
		all = append(all, t.Topic+":"+Numbers(t.Partitions))
	}
	return strings.Join(all, ";")
}

// Groups describes the groups named with their lag, and tells warn which lags are unknown or inexact.
func Groups(ctx context.Context, cl *kgo.Client, warn io.Writer, names []string, anyType bool) ([]kafkaadmin.Group, error) {
	lags, err := kafkaadmin.MeasureGroups(ctx, cl, names, anyType)
	if len(lags.Leaderless) > 0 {
		fmt.Fprintln(warn, "warning: lag is unknown for partitions without a leader:", strings.Join(lags.Leaderless, ", "))
	}
	warnOfGaps(warn, lags.GapsErr)
	return lags.Groups, Worded(err)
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

// listLagTimeout bounds the extra requests of `group list`: a partition without a
// leader must not hold up the list.
const listLagTimeout = 5 * time.Second

// groupWithLag is a row of `group list`. Lag is -1 when it is unknown for any partition.
type groupWithLag struct {
	kafkaadmin.ListedGroup
	Lag int64
}

// withLag adds each group's total lag. A failure leaves lags unknown and is reported
// on warn, because the list is still correct without them.
func withLag(ctx context.Context, cl *kgo.Client, warn io.Writer, listed []kafkaadmin.ListedGroup) []groupWithLag {
	ctx, cancel := context.WithTimeout(ctx, listLagTimeout)
	defer cancel()
	names := make([]string, len(listed))
	for i, g := range listed {
		names[i] = g.Group
	}
	described, err := Groups(ctx, cl, warn, names, true)
	if err != nil {
		_, _ = fmt.Fprintf(warn, "warning: the lag of some groups is unknown (%s); see sluice group describe NAME\n", cli.FirstLine(err.Error()))
	}
	lags := map[string]int64{}
	for _, g := range described {
		if !g.LagUnknown {
			lags[g.Name] = g.Total
		}
	}
	rows := make([]groupWithLag, len(listed))
	for i, g := range listed {
		lag, ok := lags[g.Group]
		if !ok {
			lag = -1
		}
		rows[i] = groupWithLag{g, lag}
	}
	return rows
}

package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
)

func newGroup() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "group",
		Short: "Look at consumer groups, and move what they have committed",
		Example: `  sluice group list
  sluice group describe billing`,
	}
	cmd.AddCommand(newGroupList(), newGroupDescribe(), newGroupSeek(), newGroupDelete())
	return cmd
}

func newGroupList() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List groups with their lag",
		Example: `  sluice group list
  sluice group list --state Empty -o json`,
		Args: cobra.NoArgs,
	}
	broker, form := withBroker(cmd), cli.WithOutput(cmd)
	states := cmd.Flags().StringArray("state", nil, "only groups in this state (Stable, Empty, …)")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return broker.asked(cmd, func(ctx context.Context, c *kadm.Client) error {
			listed, failed := listGroups(ctx, c, *states...)
			found := withLag(ctx, c, cmd.ErrOrStderr(), listed)
			if *form == "json" {
				return errors.Join(cli.WriteJSON(cmd.OutOrStdout(), found), failed)
			}
			var rows [][]string
			for _, g := range found {
				rows = append(rows, []string{g.Group, cli.OrDash(g.State), g.Type, fmt.Sprint(g.Coordinator), known(g.Lag)})
			}
			return errors.Join(cli.Table(cmd.OutOrStdout(), "NAME STATE TYPE COORDINATOR LAG", rows), failed)
		})
	}
	return cmd
}

// listedGroup is a group in a list, with its type: classic, consumer, share or
// streams.
type listedGroup struct {
	kadm.ListedGroup
	Type string
}

// listGroups lists groups of all types in these states, or in any. It asks for one
// type after the other, as the answers do not tell it; a broker that has only
// classic groups answers with them each time. What one broker does not tell hides
// nothing of the others.
func listGroups(ctx context.Context, c *kadm.Client, states ...string) ([]listedGroup, error) {
	return fromAllBrokers(ctx, func(ctx context.Context) ([]listedGroup, error) { return listGroupsOnce(ctx, c, states) })
}

func listGroupsOnce(ctx context.Context, c *kadm.Client, states []string) ([]listedGroup, error) {
	found := map[string]listedGroup{}
	var failed error
	for _, kind := range []string{"classic", "consumer", "share", "streams"} {
		listed, err := c.ListGroupsByType(ctx, []string{kind}, states...)
		if err != nil {
			failed = refusal("list groups", err, "")
		}
		for name, g := range listed {
			if _, ok := found[name]; !ok {
				found[name] = listedGroup{g, kind}
			}
		}
	}
	all := []listedGroup{}
	for _, name := range slices.Sorted(maps.Keys(found)) {
		all = append(all, found[name])
	}
	return all, failed
}

func newGroupDelete() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "delete NAME...",
		Short: "Delete groups without members, and what they have committed",
		Example: `  sluice group delete billing --yes
  sluice group delete billing --topic orders --yes`,
		Args: cobra.MinimumNArgs(1),
	}
	broker, form := withBroker(cmd), cli.WithOutput(cmd)
	topic := cmd.Flags().String("topic", "", "only what is committed for this topic")
	yes := cmd.Flags().Bool("yes", false, "do it; without it nothing is deleted")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !*yes {
			return &cli.UsageError{Err: fmt.Errorf("group delete forgets what %s committed; say so with --yes", strings.Join(args, ", "))}
		}
		return broker.asked(cmd, func(ctx context.Context, c *kadm.Client) error {
			if *topic != "" {
				return deleteOffsets(ctx, c, cli.Outcomes(cmd, *form), *topic, args)
			}
			answers, err := c.DeleteGroups(ctx, args...)
			if err != nil {
				return refusal("delete groups", err, "")
			}
			o := cli.Outcomes(cmd, *form)
			for _, a := range answers.Sorted() {
				if a.Err != nil {
					o.Failed(refusal("delete group "+a.Group, a.Err, ""))
					continue
				}
				o.Did(map[string]any{"group": a.Group}, "%s deleted", a.Group)
			}
			return o.End()
		})
	}
	return cmd
}

func deleteOffsets(ctx context.Context, c *kadm.Client, o *cli.Outcome, topic string, groups []string) error {
	found, err := topics(ctx, c, topic)
	if err != nil {
		return err
	}
	set := kadm.TopicsSet{}
	for _, p := range found[0].Partitions {
		set.Add(topic, p.Partition)
	}
	for _, g := range groups {
		answers, err := c.DeleteOffsets(ctx, g, set)
		if err == nil {
			err = answers.Error()
		}
		if err != nil {
			o.Failed(refusal("delete offsets of group "+g, err, ""))
			continue
		}
		o.Did(map[string]any{"group": g, "topic": topic}, "%s: offsets of %s deleted", g, topic)
	}
	return o.End()
}

func newGroupSeek() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "seek NAME --to WHERE",
		Short: "Move what a group has committed; nobody may be consuming",
		Long: `Moves what a group has committed. WHERE is start, end, an offset, -N (N records
back from the end), +N or ~N (forth or back from what is committed), or @TIME
(RFC 3339, or milliseconds since the epoch).`,
		Example: `  sluice group seek billing --to @2026-11-22T10:00:00Z --dry-run
  sluice group seek billing --topic orders --to start`,
		Args: cobra.ExactArgs(1),
	}
	broker, form := withBroker(cmd), cli.WithOutput(cmd)
	to := cmd.Flags().String("to", "", "where to: start, end, N, -N, +N, ~N or @TIME")
	only := cmd.Flags().StringArray("topic", nil, "this topic, or TOPIC:0,1 for some of its partitions; without it, all that the group has committed")
	dry := cmd.Flags().Bool("dry-run", false, "only show what would be committed")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		target, err := parseTarget(*to)
		if err != nil {
			return err
		}
		return broker.asked(cmd, func(ctx context.Context, c *kadm.Client) error {
			rows, err := seek(ctx, c, args[0], *only, target, *dry)
			if err != nil {
				return err
			}
			if *form == "json" {
				return cli.WriteJSON(cmd.OutOrStdout(), rows)
			}
			var lines [][]string
			for _, r := range rows {
				lines = append(lines, []string{r.Topic, fmt.Sprint(r.Partition), known(r.Before), fmt.Sprint(r.After)})
			}
			return cli.Table(cmd.OutOrStdout(), "TOPIC PARTITION BEFORE AFTER", lines)
		})
	}
	return cmd
}

// seekRow is one partition's move.
type seekRow struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Before    int64  `json:"before"` // -1: nothing was committed
	After     int64  `json:"after"`
}

// seek moves a group's offsets, within what the partitions hold.
func seek(ctx context.Context, c *kadm.Client, group string, only []string, to target, dry bool) ([]seekRow, error) {
	committed, err := unused(ctx, c, group)
	if err != nil {
		return nil, err
	}
	rows, err := wanted(ctx, c, committed, only)
	if err != nil {
		return nil, err
	}
	if len(rows) == 0 {
		return nil, fmt.Errorf("seek group %s: it has committed nothing; name a --topic", group)
	}
	return rows, move(ctx, c, group, rows, to, dry)
}

// seekPlanned moves a group's offsets to where the rows say, within what the
// partitions hold.
func seekPlanned(ctx context.Context, c *kadm.Client, group string, rows []seekRow, dry bool) error {
	committed, err := unused(ctx, c, group)
	if err != nil {
		return err
	}
	for i := range rows {
		rows[i].Before = before(committed, rows[i].Topic, rows[i].Partition)
	}
	return move(ctx, c, group, rows, target{kind: asPlanned}, dry)
}

// unused answers what a group has committed, and refuses one with members: they
// would commit their own offsets over ours.
func unused(ctx context.Context, c *kadm.Client, group string) (kadm.OffsetResponses, error) {
	described, failed := describeGroups(ctx, c, []string{group}, true)
	if err := failed[group]; err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return nil, refusal("describe group "+group, err, "")
	}
	for _, g := range described {
		if g.Type == "share" {
			return nil, fmt.Errorf("seek group %s: it is a share group, and those commit no offsets", group)
		}
		if len(g.Members) > 0 {
			return nil, fmt.Errorf("seek group %s: it has %s; stop the consumers first", group, cli.Plural(len(g.Members), "member"))
		}
	}
	committed, err := c.FetchOffsets(ctx, group)
	return committed, refusal("fetch offsets of group "+group, err, "")
}

// move sets where the rows go, and commits that unless it is dry.
func move(ctx context.Context, c *kadm.Client, group string, rows []seekRow, to target, dry bool) error {
	var topics []string
	for _, r := range rows {
		topics = append(topics, r.Topic)
	}
	ends, err := listOffsets(ctx, c.ListEndOffsets, topics)
	if err != nil {
		return refusal("list offsets", err, "")
	}
	if err := to.place(ctx, c, rows, ends); err != nil || dry {
		return err
	}
	offsets := kadm.Offsets{}
	for _, r := range rows {
		offsets.AddOffset(r.Topic, r.Partition, r.After, -1)
	}
	return refusal("seek group "+group, c.CommitAllOffsets(ctx, group, offsets), "")
}

// wanted lists the partitions that are to move.
func wanted(ctx context.Context, c *kadm.Client, committed kadm.OffsetResponses, only []string) (rows []seekRow, err error) {
	if len(only) == 0 {
		for _, o := range committed.Sorted() {
			rows = append(rows, seekRow{o.Topic, o.Partition, o.At, 0})
		}
		return rows, nil
	}
	for _, one := range only {
		name, list, some := strings.Cut(one, ":")
		found, err := topics(ctx, c, name)
		if err != nil {
			return nil, err
		}
		picked := strings.Split(list, ",")
		for _, p := range found[0].Partitions {
			if !some || slices.Contains(picked, fmt.Sprint(p.Partition)) {
				rows = append(rows, seekRow{name, p.Partition, before(committed, name, p.Partition), 0})
			}
		}
	}
	return rows, nil
}

// before is what was committed for a partition, or -1.
func before(committed kadm.OffsetResponses, topic string, p int32) int64 {
	if o, ok := committed.Lookup(topic, p); ok && o.Err == nil {
		return o.At
	}
	return -1
}

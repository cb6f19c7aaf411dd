package kafkatools

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/help"
	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
	"github.com/sluicehq/sluice/internal/kafka/kafkaadmin"
	"github.com/sluicehq/sluice/internal/text/terminal"
)

// noFilter is the value of --state and --type when they are given without one.
const noFilter = "all"

func newKafkaConsumerGroups() *cobra.Command {
	cmd, broker := kafkaCommand("kafka-consumer-groups", "Manage consumer groups, like kafka-consumer-groups.sh", `  sluice kafka-consumer-groups --bootstrap-server localhost:9092 --describe --group billing
  sluice kafka-consumer-groups --group billing --all-topics --reset-offsets --to-earliest --execute`)
	f := cmd.Flags()
	f.Bool("list", false, "list groups")
	f.Bool("describe", false, "describe groups: offsets and lag")
	f.Bool("delete", false, "delete groups")
	f.Bool("delete-offsets", false, "delete the committed offsets of --topic")
	f.Bool("reset-offsets", false, "reset committed offsets")
	names := f.StringArray("group", nil, "consumer group id; repeatable")
	every := f.Bool("all-groups", false, "all groups")
	only := f.StringArray("topic", nil, "TOPIC or TOPIC:0,1; repeatable")
	f.Bool("all-topics", false, "all topics for which the group has committed offsets")
	f.Bool("members", false, "with --describe: show the members")
	states := f.String("state", "", "show the group state; with --list, optionally filter by it: Empty,Stable")
	types := f.String("type", "", "with --list: show the group type, and optionally filter by it: classic,consumer")
	f.Lookup("state").NoOptDefVal, f.Lookup("type").NoOptDefVal = noFilter, noFilter
	f.Bool("offsets", false, "with --describe: show offsets and lag (the default)")
	f.Bool("verbose", false, "with --describe: also show epochs, and each member's assignment")
	execute := f.Bool("execute", false, "with --reset-offsets: commit the new offsets")
	f.Bool("dry-run", false, "with --reset-offsets: only show the new offsets (the default)")
	f.Bool("export", false, "with --reset-offsets: print the offsets as CSV, for --from-file")
	f.String("from-file", "", "reset to the offsets in a CSV file: group,topic,partition,offset, or topic,partition,offset for one group")
	f.Bool("to-earliest", false, "reset to the earliest offset")
	f.Bool("to-latest", false, "reset to the latest offset")
	f.Bool("to-current", false, "reset to the committed offset")
	f.Int64("to-offset", 0, "reset to this offset")
	f.Int64("shift-by", 0, "shift by this many records; negative moves back")
	f.String("to-datetime", "", "reset to the first record at or after YYYY-MM-DDTHH:mm:SS.sss")
	f.String("by-duration", "", "reset to this long ago, such as P1DT2H3M4S")
	f.String("timeout", "30000", "milliseconds to wait for a broker, and then for its answers (default.api.timeout.ms)")
	help.SetType(f, "timeout", "int")
	f.StringArrayVar(&broker.Extra, "command-property", nil, "Kafka client property as name=value; repeatable")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		action, err := oneAction(cmd, "list", "describe", "delete", "delete-offsets", "reset-offsets")
		if err != nil {
			return err
		}
		if action != "list" && len(*names) == 0 && !*every {
			return &cli.UsageError{Err: fmt.Errorf("kafka-consumer-groups --%s: want --group or --all-groups", action)}
		}
		if action == "delete-offsets" && len(*only) == 0 {
			return &cli.UsageError{Err: errors.New("kafka-consumer-groups --delete-offsets: want --topic")}
		}
		if action == "describe" && *states != "" && *states != noFilter {
			return &cli.UsageError{Err: fmt.Errorf("kafka-consumer-groups --describe: --state takes no value (%s)", *states)}
		}
		setNumber(cmd, broker, "timeout", "default.api.timeout.ms")
		return broker.ForGroups(*names...).Requested(cmd, func(ctx context.Context, cl *kgo.Client) error {
			c := kadm.NewClient(cl)
			if action == "list" {
				return kafkaListGroups(ctx, cmd, cl, *states, *types)
			}
			var unlisted error // what one broker does not tell
			if *every {
				var listed []kafkaadmin.ListedGroup
				if listed, unlisted = consumerGroups(ctx, cl); unlisted != nil && action != "describe" {
					return unlisted
				}
				*names = nil
				for _, g := range listed {
					*names = append(*names, g.Group)
				}
			}
			switch action {
			case "describe":
				return errors.Join(kafkaDescribeGroups(ctx, cmd, cl, *names), unlisted)
			case "delete":
				if err := kafkaadmin.FirstError(kafkaadmin.DeleteGroups(ctx, c, *names...)); err != nil {
					return kafkaclient.Refusal("delete groups", err, "")
				}
				fmt.Fprintf(cmd.OutOrStdout(), "Deletion of requested consumer groups ('%s') was successful.\n", terminal.Escape(strings.Join(*names, "', '")))
				return nil
			case "delete-offsets":
				for _, t := range *only {
					if err := kafkaclient.DeleteOffsets(ctx, c, cli.Outcomes(cmd, "table"), t, *names); err != nil {
						return err
					}
				}
				return nil
			}
			return kafkaReset(ctx, cmd, cl, *names, *only, *execute)
		})
	}
	return cmd
}

// consumerGroups lists what Kafka's tool is about: groups of either protocol whose
// members are consumers, and those that only commit.
func consumerGroups(ctx context.Context, cl *kgo.Client, states ...string) ([]kafkaadmin.ListedGroup, error) {
	all, err := kafkaadmin.ListGroups(ctx, cl, states...)
	return slices.DeleteFunc(all, func(g kafkaadmin.ListedGroup) bool {
		return g.Type != "classic" && g.Type != "consumer" || g.ProtocolType != "consumer" && g.ProtocolType != ""
	}), kafkaclient.Worded(err)
}

func kafkaListGroups(ctx context.Context, cmd *cobra.Command, cl *kgo.Client, state, kind string) error {
	states, err := oneOf("state", state, "PreparingRebalance", "CompletingRebalance", "Stable", "Dead", "Empty", "Assigning", "Reconciling")
	if err != nil {
		return err
	}
	types, err := oneOf("type", kind, "Classic", "Consumer", "Share", "Streams")
	if err != nil {
		return err
	}
	found, failed := consumerGroups(ctx, cl, states...)
	if failed != nil && len(found) == 0 {
		return failed
	}
	head, withType, withState := "GROUP", cmd.Flags().Changed("type"), cmd.Flags().Changed("state")
	if withType {
		head += " TYPE"
	}
	if withState {
		head += " STATE"
	}
	var rows [][]string
	for _, g := range found {
		row, name := []string{g.Group}, strings.ToUpper(g.Type[:1])+g.Type[1:]
		if len(types) > 0 && !slices.Contains(types, name) {
			continue
		}
		if withType {
			row = append(row, name)
		}
		if withState {
			row = append(row, g.State)
		}
		rows = append(rows, row)
	}
	if withType || withState {
		return errors.Join(cli.PlainTable(cmd.OutOrStdout(), head, rows), failed)
	}
	for _, r := range rows {
		fmt.Fprintln(cmd.OutOrStdout(), terminal.Escape(r[0]))
	}
	return failed
}

// oneOf reads a list of known words, in whatever case they are written.
func oneOf(flag, list string, known ...string) (found []string, err error) {
	if list == "" || list == noFilter {
		return nil, nil
	}
	for _, word := range strings.Split(list, ",") {
		i := slices.IndexFunc(known, func(k string) bool { return strings.EqualFold(k, strings.TrimSpace(word)) })
		if i < 0 {
			return nil, &cli.UsageError{Err: fmt.Errorf("--%s %s: want one or more of %s", flag, list, strings.Join(known, ","))}
		}
		found = append(found, known[i])
	}
	return found, nil
}

// kafkaDescribeGroups prints those groups that can be described, and answers why
// the others cannot.
func kafkaDescribeGroups(ctx context.Context, cmd *cobra.Command, cl *kgo.Client, names []string) error {
	var found []kafkaadmin.Group
	var failed error
	members, state, verbose := cmd.Flags().Changed("members"), cmd.Flags().Changed("state"), cmd.Flags().Changed("verbose")
	if members || state {
		var why map[string]error
		found, why = kafkaadmin.DescribeGroups(ctx, cl, names, false)
		failed = kafkaclient.Worded(kafkaadmin.GroupErrors(why))
	} else {
		found, failed = kafkaclient.Groups(ctx, cl, cmd.ErrOrStderr(), names, false)
	}
	for _, g := range found {
		var rows [][]string
		switch {
		case members:
			rows = kafkaMembers(g, verbose)
		case state:
			rows = kafkaState(g, verbose)
		default:
			if len(g.Members) == 0 {
				fmt.Fprintf(cmd.ErrOrStderr(), "Consumer group '%s' has no active members.\n", terminal.Escape(g.Name))
			}
			rows = kafkaOffsets(g, verbose)
		}
		// Kafka's tool has an empty line before each group.
		if err := cli.PlainTable(cmd.OutOrStdout(), "", rows); err != nil {
			return err
		}
	}
	return failed
}

// kafkaState is a group's state under its head. verbose adds the epochs, of which a classic group has none.
func kafkaState(g kafkaadmin.Group, verbose bool) [][]string {
	epoch, targetEpoch := "-", "-"
	if g.Type == "consumer" {
		epoch, targetEpoch = fmt.Sprint(g.GroupEpoch), fmt.Sprint(g.Epoch)
	}
	return withVerboseColumns(verbose, 4, 6, [][]string{
		{"GROUP", "COORDINATOR (ID)", "ASSIGNMENT-STRATEGY", "STATE", "GROUP-EPOCH", "TARGET-ASSIGNMENT-EPOCH", "#MEMBERS"},
		{g.Name, fmt.Sprintf("%s  (%d)", g.Address, g.Coordinator), cli.OrDash(g.Protocol), g.State, epoch, targetEpoch, fmt.Sprint(len(g.Members))},
	})
}

// kafkaOffsets are a group's offsets under their head. verbose adds their leader epochs.
func kafkaOffsets(g kafkaadmin.Group, verbose bool) [][]string {
	rows := [][]string{{"GROUP", "TOPIC", "PARTITION", "LEADER-EPOCH", "CURRENT-OFFSET", "LOG-END-OFFSET", "LAG", "CONSUMER-ID", "HOST", "CLIENT-ID"}}
	for _, p := range g.Lag {
		rows = append(rows, []string{g.Name, p.Topic, fmt.Sprint(p.Partition), kafkaclient.Known(int64(p.LeaderEpoch)),
			kafkaclient.Known(p.Committed), kafkaclient.Known(p.End), kafkaclient.Known(p.Lag), cli.OrDash(p.Member), cli.OrDash(p.Host), cli.OrDash(p.Client)})
	}
	return withVerboseColumns(verbose, 3, 4, rows)
}

// withVerboseColumns keeps the columns [from, to) of rows only if verbose.
func withVerboseColumns(verbose bool, from, to int, rows [][]string) [][]string {
	if !verbose {
		for i, row := range rows {
			rows[i] = slices.Delete(row, from, to)
		}
	}
	return rows
}

// kafkaMembers are a group's members under their head. verbose adds what they have
// and what they shall have, and who speaks which protocol where that differs.
func kafkaMembers(g kafkaadmin.Group, verbose bool) [][]string {
	named := slices.ContainsFunc(g.Members, func(m kafkaadmin.Member) bool { return m.Instance != "" })
	classic := func(m kafkaadmin.Member) bool { return m.Newer != nil && m.Newer.Classic }
	upgraded := func(m kafkaadmin.Member) bool { return !classic(m) }
	mixed := slices.ContainsFunc(g.Members, classic) && slices.ContainsFunc(g.Members, upgraded)
	row := func(group, id, instance, host, client, count string, more ...string) []string {
		cells := []string{group, id}
		if named {
			cells = append(cells, instance)
		}
		cells = append(cells, host, client, count)
		switch {
		case !verbose:
			return cells
		case !mixed:
			more = more[:4]
		}
		return append(cells, more...)
	}
	rows := [][]string{row("GROUP", "CONSUMER-ID", "GROUP-INSTANCE-ID", "HOST", "CLIENT-ID", "#PARTITIONS",
		"CURRENT-EPOCH", "CURRENT-ASSIGNMENT", "TARGET-EPOCH", "TARGET-ASSIGNMENT", "UPGRADED")}
	for _, m := range g.Members {
		epoch, targetEpoch, target := "-", "-", ""
		if m.Newer != nil {
			epoch, targetEpoch, target = fmt.Sprint(m.Newer.Epoch), fmt.Sprint(g.Epoch), kafkaclient.Assignment(m.Newer.Target)
		}
		rows = append(rows, row(g.Name, m.ID, m.Instance, m.Host, m.Client, fmt.Sprint(m.Parts),
			epoch, cli.OrDash(kafkaclient.Assignment(m.Current)), targetEpoch, cli.OrDash(target), fmt.Sprint(upgraded(m))))
	}
	return rows
}

// kafkaReset moves the groups that can be moved, and answers why the others cannot.
func kafkaReset(ctx context.Context, cmd *cobra.Command, cl *kgo.Client, names, only []string, execute bool) error {
	f := cmd.Flags()
	to, err := resetTarget(cmd)
	if err != nil {
		return err
	}
	if execute && f.Changed("dry-run") {
		return &cli.UsageError{Err: errors.New("kafka-consumer-groups --reset-offsets: want one of --dry-run and --execute")}
	}
	var plan map[string][]kafkaadmin.Move
	if to.Kind == kafkaadmin.AsPlanned {
		path, _ := f.GetString("from-file")
		if plan, err = readResetPlan(path, names); err != nil {
			return err
		}
	} else if !f.Changed("all-topics") && len(only) == 0 {
		return &cli.UsageError{Err: fmt.Errorf("kafka-consumer-groups --reset-offsets: want --topic or --all-topics")}
	}
	var lines [][]string
	var errs []error
	for _, g := range names {
		if to.Kind == kafkaadmin.AsPlanned && len(plan[g]) == 0 {
			errs = append(errs, fmt.Errorf("group %s: the --from-file has no offsets for it", g))
			continue
		}
		rows, err := kafkaclient.Seek(ctx, cl, cmd.ErrOrStderr(), kafkaadmin.Reset{Group: g, To: to, Planned: plan[g]}, only, !execute)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		for _, r := range rows {
			lines = append(lines, []string{g, r.Topic, fmt.Sprint(r.Partition), fmt.Sprint(r.After)})
		}
	}
	if !execute && !f.Changed("dry-run") {
		fmt.Fprintln(cmd.ErrOrStderr(), "WARN: No action will be performed as the --execute option is missing.")
	}
	switch {
	case len(lines) == 0:
	case f.Changed("export"):
		err = writeResetPlan(cmd.OutOrStdout(), lines, len(names) == 1 && !f.Changed("all-groups"))
	default:
		fmt.Fprintln(cmd.OutOrStdout())
		err = cli.PlainTable(cmd.OutOrStdout(), "GROUP TOPIC PARTITION NEW-OFFSET", lines)
	}
	return errors.Join(err, errors.Join(errs...))
}

// resetTarget is where the flags of --reset-offsets say.
func resetTarget(cmd *cobra.Command) (kafkaadmin.Target, error) {
	f := cmd.Flags()
	which, err := oneAction(cmd, "to-earliest", "to-latest", "to-current", "to-offset", "shift-by", "to-datetime", "by-duration", "from-file")
	if err != nil {
		return kafkaadmin.Target{}, err
	}
	switch which {
	case "to-earliest":
		return kafkaadmin.Target{Kind: kafkaadmin.ToStart}, nil
	case "to-latest":
		return kafkaadmin.Target{Kind: kafkaadmin.ToEnd}, nil
	case "from-file":
		return kafkaadmin.Target{Kind: kafkaadmin.AsPlanned}, nil
	case "to-current":
		return kafkaadmin.Target{Kind: kafkaadmin.ToCommitted}, nil
	case "to-offset":
		n, err := f.GetInt64("to-offset")
		return kafkaadmin.Target{Kind: kafkaadmin.ToOffset, N: n}, err
	case "shift-by":
		n, err := f.GetInt64("shift-by")
		return kafkaadmin.Target{Kind: kafkaadmin.FromCommitted, N: n}, err
	case "by-duration":
		s, _ := f.GetString("by-duration")
		d, err := isoDuration(s)
		return kafkaadmin.Target{Kind: kafkaadmin.AtTime, N: time.Now().Add(-d).UnixMilli()}, err
	}
	s, _ := f.GetString("to-datetime")
	for _, layout := range []string{"2006-01-02T15:04:05.000", "2006-01-02T15:04:05", "2006-01-02T15:04:05.000Z07:00", time.RFC3339} {
		if t, err := time.Parse(layout, s); err == nil {
			return kafkaadmin.Target{Kind: kafkaadmin.AtTime, N: t.UnixMilli()}, nil
		}
	}
	return kafkaadmin.Target{}, &cli.UsageError{Err: fmt.Errorf("--to-datetime %s: want YYYY-MM-DDTHH:mm:SS.sss", s)}
}

// isoDuration reads PnDTnHnMnS, as java.time.Duration does.
func isoDuration(s string) (time.Duration, error) {
	bad := &cli.UsageError{Err: fmt.Errorf("--by-duration %s: want PnDTnHnMnS, such as PT1H30M", s)}
	rest, ok := strings.CutPrefix(strings.ToUpper(s), "P")
	if !ok || rest == "" {
		return 0, bad
	}
	days, clock, _ := strings.Cut(rest, "T")
	var sum time.Duration
	if days != "" {
		n, err := strconv.Atoi(strings.TrimSuffix(days, "D"))
		if err != nil || !strings.HasSuffix(days, "D") {
			return 0, bad
		}
		sum = time.Duration(n) * 24 * time.Hour
	}
	if clock != "" {
		d, err := time.ParseDuration(strings.ToLower(clock))
		if err != nil {
			return 0, bad
		}
		sum += d
	}
	return sum, nil
}

package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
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
	broker, form := kafkaclient.WithBroker(cmd), cli.WithOutput(cmd)
	partitions := cmd.Flags().Int32P("partitions", "p", -1, "partitions; -1 is the broker's num.partitions")
	replicas := cmd.Flags().Int16P("replicas", "r", -1, "replicas of each; -1 is the broker's default")
	config := cmd.Flags().StringArrayP("config", "c", nil, "a topic config by Kafka's name, name=value")
	dry := cmd.Flags().Bool("dry-run", false, "only say what would happen")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return kafkaclient.CreateTopics(cmd, broker, *form, args, *partitions, *replicas, *config, *dry)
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
	broker, form := kafkaclient.WithBroker(cmd), cli.WithOutput(cmd)
	yes := cmd.Flags().Bool("yes", false, "do it; without it nothing is deleted")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !*yes {
			return &cli.UsageError{Err: fmt.Errorf("topic delete removes the records of %s for good; say so with --yes", strings.Join(args, ", "))}
		}
		return kafkaclient.DeleteTopics(cmd, broker, *form, args)
	}
	return cmd
}

func newTopicList() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List topics",
		Example: `  sluice topic list
  sluice topic list --internal -o json`,
		Args: cobra.NoArgs,
	}
	broker, form := kafkaclient.WithBroker(cmd), cli.WithOutput(cmd)
	internal := cmd.Flags().Bool("internal", false, "internal topics too")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return kafkaclient.PrintTopicList(cmd, broker, *form, *internal)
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
	broker, form := kafkaclient.WithBroker(cmd), cli.WithOutput(cmd)
	everything := cmd.Flags().Bool("all-configs", false, "defaults too")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return kafkaclient.PrintTopics(cmd, broker, *form, args, *everything)
	}
	return cmd
}

func newTopicAlter() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "alter NAME...",
		Short: "Change a topic's configs",
		Example: `  sluice topic alter orders --config retention.ms=3600000
  sluice topic alter orders --unset retention.ms --unset cleanup.policy`,
		Args: cobra.MinimumNArgs(1),
	}
	broker, form := kafkaclient.WithBroker(cmd), cli.WithOutput(cmd)
	set := cmd.Flags().StringArrayP("config", "c", nil, "set a config, name=value")
	unset := cmd.Flags().StringArray("unset", nil, "back to the default")
	dry := cmd.Flags().Bool("dry-run", false, "only say whether it would be taken")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return kafkaclient.AlterTopics(cmd, broker, *form, args, *set, *unset, *dry)
	}
	return cmd
}

func newTopicTrim() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "trim NAME --before OFFSET",
		Short: "Delete the oldest records of a topic's partitions",
		Example: `  sluice topic trim orders --before end --yes
  sluice topic trim orders --partition 2 --before 1042 --yes`,
		Args: cobra.ExactArgs(1),
	}
	broker, form := kafkaclient.WithBroker(cmd), cli.WithOutput(cmd)
	partition := cmd.Flags().Int32("partition", -1, "only this partition; -1 is all")
	before := cmd.Flags().String("before", "", "the first offset to keep, or end")
	yes := cmd.Flags().Bool("yes", false, "do it; without it nothing is deleted")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return kafkaclient.TrimTopic(cmd, broker, *form, args[0], *partition, *before, *yes)
	}
	return cmd
}

func newTopicConsume() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "consume NAME...",
		Short: "Read records",
		Long: `Reads records and prints one a line.

--offset says where to begin: start, end, an offset, -N for the last N records of
each partition, or @TIME (RFC 3339, or milliseconds since the epoch).
--format says what to print: %v value, %k key, %h headers, %t topic, %p partition,
%o offset, %T timestamp in ms, %s size of the value, %% a percent sign, \n and \t.`,
		Example: `  sluice topic consume orders --offset -10 --exit
  sluice topic consume orders --group billing --format '%t/%p@%o %k %v\n'`,
		Args: cobra.MinimumNArgs(1),
	}
	broker := kafkaclient.WithBroker(cmd).WithConfig(cmd, "config", "property")
	offset := cmd.Flags().String("offset", "start", "where to begin: start, end, N, -N or @TIME")
	group := cmd.Flags().StringP("group", "g", "", "consume as a member of this group, and commit")
	partition := cmd.Flags().Int32("partition", -1, "only this partition; -1 is all")
	most := cmd.Flags().Int64P("num", "n", 0, "end after this many records; 0 is without end")
	exit := cmd.Flags().BoolP("exit", "e", false, "end when everything that was there at the start has been read, or is left to other members of the group")
	format := cmd.Flags().StringP("format", "f", "", `what to print of a record; the default is '%v\n'`)
	form := cli.WithOutput(cmd, "text", "json")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		print, err := kafkaclient.Printer(*form, *format)
		if err != nil {
			return err
		}
		at, err := kafkaclient.ParseOffset(*offset)
		if err != nil {
			return err
		}
		r := kafkaclient.Reading{Broker: broker, Topics: args, Group: *group, Partition: *partition, At: at, Asked: cmd.Flags().Changed("offset"),
			Most: *most, Exit: *exit, Print: print}
		_, err = r.Run(cmd)
		return err
	}
	return cmd
}

func newTopicProduce() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "produce NAME",
		Short: "Write each line of standard input as a record",
		Example: `  sluice topic produce orders
  sluice topic produce orders --key-separator : --compression lz4`,
		Args: cobra.ExactArgs(1),
	}
	broker := kafkaclient.WithBroker(cmd).WithConfig(cmd, "config", "property")
	var f kafkaclient.LineFormat
	cmd.Flags().StringVar(&f.KeySeparator, "key-separator", "", "what stands between key and value; without it a line is a value")
	cmd.Flags().StringVar(&f.NullMarker, "null", "", "a key or value that is this text is null")
	key := cmd.Flags().StringP("key", "k", "", "the key of every record")
	headers := cmd.Flags().StringArrayP("header", "H", nil, "a header of every record, name=value")
	partition := cmd.Flags().Int32("partition", -1, "the partition of every record; -1 is by key")
	compression := cmd.Flags().String("compression", "none", "none, gzip, snappy, lz4 or zstd")
	acks := cmd.Flags().String("acks", "all", "all, 1 or 0")
	form := cli.WithOutput(cmd, "text", "json")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		// What the flags say stands before the file, so that -X and files win.
		if cmd.Flags().Changed("compression") || broker.File == "" {
			broker.Extra = append([]string{"compression.type=" + *compression}, broker.Extra...)
		}
		if cmd.Flags().Changed("acks") || broker.File == "" {
			broker.Extra = append([]string{"acks=" + *acks}, broker.Extra...)
		}
		return kafkaclient.ProduceStdin(cmd, broker, *form, args[0], f, *key, *headers, *partition)
	}
	return cmd
}

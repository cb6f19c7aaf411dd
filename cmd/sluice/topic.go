package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
	"github.com/sluicehq/sluice/cmd/sluice/internal/schemas"
)

func newTopic() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "topic",
		Short: "Create, inspect, alter and delete topics; produce and consume records",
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
	partitions := cmd.Flags().Int32P("partitions", "p", -1, "number of partitions; -1 uses the broker's num.partitions")
	replicas := cmd.Flags().Int16P("replicas", "r", -1, "replication factor; -1 uses the broker's default")
	config := cmd.Flags().StringArrayP("config", "c", nil, "Kafka topic config as name=value; repeatable")
	dry := cmd.Flags().Bool("dry-run", false, "validate the request without creating anything")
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
	yes := cmd.Flags().Bool("yes", false, "confirm the deletion (required)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !*yes {
			return &cli.UsageError{Err: fmt.Errorf("topic delete permanently removes all records of %s; confirm with --yes", strings.Join(args, ", "))}
		}
		return kafkaclient.DeleteTopics(cmd, broker, *form, args)
	}
	return cmd
}

func newTopicList() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List topics",
		Long: `Lists the topics. OFFSETS counts the offsets from the start to the end of each partition. While a
partition has no leader, it shows a lower bound such as 1200+, or a dash.`,
		Example: `  sluice topic list
  sluice topic list --internal -o json`,
		Args: cobra.NoArgs,
	}
	broker, form := kafkaclient.WithBroker(cmd), cli.WithOutput(cmd)
	internal := cmd.Flags().Bool("internal", false, "include internal topics")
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
	everything := cmd.Flags().Bool("all-configs", false, "include configs that have their default value")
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
	set := cmd.Flags().StringArrayP("config", "c", nil, "config to set, as name=value; repeatable")
	unset := cmd.Flags().StringArray("unset", nil, "config to reset to its default; repeatable")
	dry := cmd.Flags().Bool("dry-run", false, "validate the change without applying it")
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
	partition := cmd.Flags().Int32("partition", -1, "only this partition; -1 means all")
	before := cmd.Flags().String("before", "", "the first `offset` to keep, or end")
	yes := cmd.Flags().Bool("yes", false, "confirm the deletion (required)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return kafkaclient.TrimTopic(cmd, broker, *form, args[0], *partition, *before, *yes)
	}
	return cmd
}

func newTopicConsume() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "consume NAME...",
		Short: "Print the records of topics",
		Long: `Prints records, one per line, and waits for more unless --exit or --num is given.
On a terminal, control characters are escaped; a pipe or a file gets the bytes as they are.

Keys and values that have a schema id are printed as JSON, by the cluster's built-in registry
or that of --schema-registry. --raw turns that off.

--offset is start, end, an offset, -N (the last N records of each partition), or @TIME
(RFC 3339, a local date, -2h, or ms since the epoch).

--format takes %v value, %k key, %h headers, %t topic, %p partition, %o offset,
%T timestamp in ms, %s value size, %% a percent sign, \n and \t.`,
		Example: `  sluice topic consume orders --offset -10 --exit
  sluice topic consume orders --group billing --format '%t/%p@%o %k %v\n'`,
		Args: cobra.MinimumNArgs(1),
	}
	broker := kafkaclient.WithBroker(cmd).WithConfig(cmd, "config", "property")
	offset := cmd.Flags().String("offset", "start", "where to start: start, end, N, -N or @TIME")
	group := cmd.Flags().StringP("group", "g", "", "join this consumer group and commit offsets")
	partition := cmd.Flags().Int32("partition", -1, "only this partition; -1 means all")
	most := cmd.Flags().Int64P("num", "n", 0, "exit after this many records (default: no limit)")
	exit := cmd.Flags().BoolP("exit", "e", false, "exit at the end offsets seen at startup; in a group, only of this member's partitions")
	format := cmd.Flags().StringP("format", "f", "", `format of each record (default '%v\n')`)
	form := cli.WithOutput(cmd, "text", "json")
	raw := cmd.Flags().Bool("raw", false, "print the stored bytes of records that have a schema id")
	registry := schemas.WithRegistry(cmd, "")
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
		if !*raw {
			builtIn, closeIt := broker.Registry(cmd)
			defer closeIt()
			if r.Schemas, err = registry.Decoder(builtIn); err != nil {
				return err
			}
		}
		_, err = r.Run(cmd)
		return err
	}
	return cmd
}

func newTopicProduce() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "produce NAME",
		Short: "Produce each line of standard input as a record",
		Example: `  sluice topic produce orders
  sluice topic produce orders --key-separator : --compression lz4`,
		Args: cobra.ExactArgs(1),
	}
	broker := kafkaclient.WithBroker(cmd).WithConfig(cmd, "config", "property")
	var f kafkaclient.LineFormat
	cmd.Flags().StringVar(&f.KeySeparator, "key-separator", "", "split each line into key and value at this text (default: the whole line is the value)")
	cmd.Flags().StringVar(&f.NullMarker, "null", "", "text that stands for a null key or value")
	key := cmd.Flags().StringP("key", "k", "", "key for records that have none")
	headers := cmd.Flags().StringArrayP("header", "H", nil, "header for every record, as name=value; repeatable")
	partition := cmd.Flags().Int32("partition", -1, "partition for every record; -1 partitions by key")
	cmd.Flags().String("compression", "none", "compression codec: none, gzip, snappy, lz4 or zstd")
	cmd.Flags().String("acks", "all", "required acknowledgements: all, 1 or 0")
	form := cli.WithOutput(cmd, "text", "json")
	encoders := schemas.WithEncoding(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		builtIn, closeIt := broker.Registry(cmd)
		f.EncodeKey, f.EncodeValue, err = encoders(args[0], builtIn)
		if closeIt(); err != nil {
			return err
		}
		broker.SetFromFlag(cmd, "compression", "compression.type")
		broker.SetFromFlag(cmd, "acks", "acks")
		return kafkaclient.ProduceStdin(cmd, broker, *form, args[0], f, *key, *headers, *partition)
	}
	return cmd
}

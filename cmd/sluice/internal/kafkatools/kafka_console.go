package kafkatools

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/help"
	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
	"github.com/sluicehq/sluice/internal/text/terminal"
)

// tuningFlags of the producer set a property only if they are given.
var tuningFlags = []struct{ flag, property, usage string }{
	{"max-partition-memory-bytes", "batch.size", "the older name of --batch-size"},
	{"message-send-max-retries", "retries", "how often a failed record is sent again"},
	{"metadata-expiry-ms", "metadata.max.age.ms", "milliseconds between refreshes of the metadata"},
	{"request-timeout-ms", "request.timeout.ms", "milliseconds to wait for a response"},
	{"retry-backoff-ms", "retry.backoff.ms", "milliseconds before a retry"},
}

func newKafkaConsoleProducer() *cobra.Command {
	cmd, broker := kafkaCommand("kafka-console-producer", "Produce lines as records, like kafka-console-producer.sh", `  sluice kafka-console-producer --bootstrap-server localhost:9092 --topic orders
  sluice kafka-console-producer --topic orders --property parse.key=true --property key.separator=:`)
	f := cmd.Flags()
	topic := f.String("topic", "", "topic name")
	properties := f.StringArray("property", nil, "line reader property as name=value: parse.key, key.separator, parse.headers, headers.delimiter, headers.separator, headers.key.separator, null.marker, ignore.error")
	f.StringArrayVar(&broker.Extra, "command-property", nil, "producer property as name=value; repeatable")
	class := f.String("line-reader", defaultReader, "line reader class; only the default is supported")
	file := f.String("reader-config", "", "properties file for the line reader")
	f.String("compression-codec", "none", "compression codec: none, gzip, snappy, lz4 or zstd")
	f.Lookup("compression-codec").NoOptDefVal = "gzip"
	f.String("request-required-acks", "all", "required acknowledgements: all, -1, 0 or 1")
	f.Int("batch-size", 16384, "maximum batch size in bytes (batch.size)")
	f.Int("timeout", 1000, "milliseconds to wait for a batch to fill (linger.ms)")
	f.String("max-block-ms", "60000", "milliseconds to wait for a broker, and then for the topic (max.block.ms)")
	help.SetType(f, "max-block-ms", "int")
	for _, tuning := range tuningFlags {
		f.String(tuning.flag, "", tuning.usage+" ("+tuning.property+")")
		help.SetType(f, tuning.flag, "int")
	}
	for _, inert := range []string{"max-memory-bytes", "socket-buffer-size"} {
		f.String(inert, "", inertUsage)
		help.SetType(f, inert, "int")
	}
	f.BoolVar(&broker.Sync, "sync", false, "send one record at a time, and none after one that fails")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *topic == "" {
			return &cli.UsageError{Err: errors.New("kafka-console-producer: want --topic")}
		}
		if *class != defaultReader && *class != "kafka.tools.ConsoleProducer$LineMessageReader" {
			return &cli.UsageError{Err: fmt.Errorf("--line-reader %s: Java classes cannot be loaded; want %s", *class, defaultReader)}
		}
		given, err := readProperties(*file, *properties, cmd.ErrOrStderr())
		if err != nil {
			return err
		}
		format, err := readerFormat(given)
		if err != nil {
			return err
		}
		broker.SetFromFlag(cmd, "compression-codec", "compression.type")
		broker.SetFromFlag(cmd, "request-required-acks", "acks")
		broker.SetFromFlag(cmd, "batch-size", "batch.size")
		broker.SetFromFlag(cmd, "timeout", "linger.ms")
		setNumber(cmd, broker, "max-block-ms", "max.block.ms")
		for _, tuning := range tuningFlags {
			if f.Changed(tuning.flag) {
				setNumber(cmd, broker, tuning.flag, tuning.property)
			}
		}
		var prompt func()
		if terminal.IsTerminal(cmd.InOrStdin()) {
			prompt = func() { fmt.Fprint(cmd.OutOrStdout(), ">") }
		}
		_, err = kafkaclient.ProduceLines(cmd, broker, *topic, -1, cmd.InOrStdin(), format, nil, prompt)
		return err
	}
	return cmd
}

// readerFormat reads the properties of Kafka's LineMessageReader.
func readerFormat(p *properties) (kafkaclient.LineFormat, error) {
	marker, marked := p.lookup("null.marker")
	f := kafkaclient.LineFormat{
		KeySeparator:     separatorIf(p, "parse.key", "key.separator"),
		HeadersDelimiter: separatorIf(p, "parse.headers", "headers.delimiter"),
		HeadersSeparator: separatorPattern(p.text("headers.separator", ",")),
		HeaderSeparator:  p.text("headers.key.separator", ":"),
		NullMarker:       marker,
		EmptyIsNull:      marked && marker == "",
		IgnoreError:      p.boolean("ignore.error", false),
	}
	if problems := p.unread(); len(problems) > 0 {
		return f, &cli.UsageError{Err: fmt.Errorf("kafka-console-producer: the line reader has %s", strings.Join(problems, ", and "))}
	}
	return f, nil
}

// separatorIf returns the separator of a part of the line, or "" if parse does not switch that part on.
func separatorIf(p *properties, parse, name string) string {
	_, given := p.lookup(name)
	on, separator := p.boolean(parse, false), p.separator(name, "\t")
	switch {
	case on && separator == "":
		warn(p.notes, "%s has no effect while %s is empty", parse, name)
	case on:
		return separator
	case given:
		warn(p.notes, "%s has no effect without %s=true", name, parse)
	}
	return ""
}

// separatorPattern reads a regular expression, as Kafka does. What could not separate
// anything as one, such as | or a dot, stands for itself.
func separatorPattern(text string) *regexp.Regexp {
	if pattern, err := regexp.Compile(text); err == nil && len(text) > 1 && !pattern.MatchString("") {
		return pattern
	}
	return regexp.MustCompile(regexp.QuoteMeta(strings.ToValidUTF8(text, "\uFFFD")))
}

func newKafkaConsoleConsumer() *cobra.Command {
	cmd, broker := kafkaCommand("kafka-console-consumer", "Print records, like kafka-console-consumer.sh", `  sluice kafka-console-consumer --bootstrap-server localhost:9092 --topic orders --from-beginning
  sluice kafka-console-consumer --topic orders --max-messages 10 --property print.key=true`)
	f := cmd.Flags()
	topic := f.String("topic", "", "topic name")
	broker.WithZooKeeper(cmd)
	include := f.String("include", "", "regular expression that matches the whole name of the topics to consume")
	group := f.String("group", "", "consumer group id")
	beginning := f.Bool("from-beginning", false, "start at the earliest offset if the group has no committed offset")
	partition := f.Int32("partition", -1, "only this partition")
	offset := f.String("offset", "latest", "with --partition: start at earliest, latest or this offset")
	most := f.Int64("max-messages", 0, "exit after this many records")
	idle := f.Int("timeout-ms", 0, "exit after this many milliseconds without a record")
	f.String("isolation-level", "read_uncommitted", "read_uncommitted or read_committed")
	properties := f.StringArray("property", nil, "formatter property as name=value: print.key, print.value, print.timestamp, print.offset, print.partition, print.epoch, print.delivery, print.headers, key.separator, line.separator, null.literal, headers.separator, key.deserializer, value.deserializer, headers.deserializer")
	f.StringArrayVar(&broker.Extra, "command-property", nil, "consumer property as name=value; repeatable")
	class := f.String("formatter", defaultFormatter, "formatter class: the default, or OffsetsMessageFormatter for __consumer_offsets")
	file := f.String("formatter-config", "", "properties file for the formatter")
	for _, part := range []string{"key", "value"} {
		f.String(part+"-deserializer", "", "class that turns the "+part+"s into text, such as "+serializationPackage+"LongDeserializer")
	}
	skip := f.Bool("skip-message-on-error", false, "warn of a record that cannot be deserialized, instead of exiting")
	f.Bool("enable-systest-events", false, inertUsage)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if (*topic == "") == (*include == "") {
			return &cli.UsageError{Err: errors.New("kafka-console-consumer: want exactly one of --topic, --include")}
		}
		if *include != "" && *partition >= 0 {
			return &cli.UsageError{Err: errors.New("kafka-console-consumer: --partition needs --topic, not --include")}
		}
		given, err := readProperties(*file, append(deserializerFlags(cmd), *properties...), cmd.ErrOrStderr())
		if err != nil {
			return err
		}
		print, err := formatterOf(*class, given)
		if err != nil {
			return err
		}
		start := "latest"
		if *beginning {
			start = "earliest"
			broker.Override("from-beginning", "auto.offset.reset", start)
		}
		if cmd.Flags().Changed("offset") {
			if *partition < 0 {
				return &cli.UsageError{Err: errors.New("kafka-console-consumer: --offset needs --partition")}
			}
			start = *offset
		}
		at, err := kafkaclient.ParseOffset(start)
		if err != nil {
			return err
		}
		broker.SetFromFlag(cmd, "isolation-level", "isolation.level")
		if *group != "" {
			broker.Override("group", "group.id", *group)
		}
		r := kafkaclient.Reading{Broker: broker, Topics: []string{*topic}, Partition: *partition, At: at,
			Asked: *beginning || f.Changed("offset"), Most: *most, Print: onUnreadable(print, *skip, cmd.ErrOrStderr())}
		if f.Changed("timeout-ms") && *idle >= 0 {
			r.Idle = time.Duration(max(*idle, 1)) * time.Millisecond
		}
		if *include != "" {
			if _, err := regexp.Compile(*include); err != nil {
				return &cli.UsageError{Err: fmt.Errorf("--include %s: %w", *include, err)}
			}
			r.Topics, r.Pattern = []string{"^(?:" + *include + ")$"}, true
		}
		var n int64
		if *most != 0 || !f.Changed("max-messages") {
			n, err = r.Run(cmd)
		}
		if err == nil || errors.Is(err, cmd.Context().Err()) {
			fmt.Fprintf(cmd.ErrOrStderr(), "Processed a total of %d messages\n", n)
		}
		return err
	}
	return cmd
}

// deserializerFlags returns the formatter's properties that flags stand for.
func deserializerFlags(cmd *cobra.Command) (pairs []string) {
	for _, part := range []string{"key", "value"} {
		if class := cmd.Flags().Lookup(part + "-deserializer").Value.String(); class != "" {
			pairs = append(pairs, part+".deserializer="+class)
		}
	}
	return pairs
}

package kafkatools

import (
	"bufio"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/help"
	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
)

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
	for _, inert := range []string{"message-send-max-retries", "max-memory-bytes", "max-partition-memory-bytes",
		"metadata-expiry-ms", "request-timeout-ms", "retry-backoff-ms", "socket-buffer-size"} {
		f.String(inert, "", "ignored")
		help.SetType(f, inert, "int")
	}
	f.Bool("sync", false, "ignored")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *topic == "" {
			return &cli.UsageError{Err: errors.New("kafka-console-producer: want --topic")}
		}
		if *class != defaultReader && *class != "kafka.tools.ConsoleProducer$LineMessageReader" {
			return &cli.UsageError{Err: fmt.Errorf("--line-reader %s: Java classes cannot be loaded; want %s", *class, defaultReader)}
		}
		given, err := withFile(*file, *properties)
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
		setTimeout(cmd, broker, "max-block-ms", "max.block.ms")
		var prompt func()
		if cli.IsTerminal(cmd.InOrStdin()) {
			prompt = func() { fmt.Fprint(cmd.OutOrStdout(), ">") }
		}
		_, err = kafkaclient.ProduceLines(cmd, broker, *topic, -1, cmd.InOrStdin(), format, nil, prompt)
		return err
	}
	return cmd
}

// readerFormat reads the properties of Kafka's LineMessageReader.
func readerFormat(properties []string) (kafkaclient.LineFormat, error) {
	f := kafkaclient.LineFormat{}
	values := map[string]string{"key.separator": "\t", "headers.delimiter": "\t", "headers.separator": ",", "headers.key.separator": ":"}
	for _, p := range properties {
		k, v, ok := strings.Cut(p, "=")
		if !ok {
			return f, &cli.UsageError{Err: fmt.Errorf("--property %s: want name=value", p)}
		}
		switch k {
		case "parse.key", "key.separator", "parse.headers", "headers.delimiter", "headers.separator", "headers.key.separator", "null.marker", "ignore.error":
			values[k] = v
		default:
			return f, &cli.UsageError{Err: fmt.Errorf("--property %s: kafka-console-producer has no such property", p)}
		}
	}
	if values["parse.key"] == "true" {
		f.KeySeparator = unescape(values["key.separator"])
	}
	if values["parse.headers"] == "true" {
		f.HeadersDelimiter = unescape(values["headers.delimiter"])
	}
	f.HeadersSeparator, f.HeaderSeparator = values["headers.separator"], values["headers.key.separator"]
	f.NullMarker, f.IgnoreError = values["null.marker"], values["ignore.error"] == "true"
	return f, nil
}

// unescape lets people write \t in a shell.
func unescape(s string) string { return strings.NewReplacer(`\t`, "\t", `\n`, "\n").Replace(s) }

func newKafkaConsoleConsumer() *cobra.Command {
	cmd, broker := kafkaCommand("kafka-console-consumer", "Print records, like kafka-console-consumer.sh", `  sluice kafka-console-consumer --bootstrap-server localhost:9092 --topic orders --from-beginning
  sluice kafka-console-consumer --topic orders --max-messages 10 --property print.key=true`)
	f := cmd.Flags()
	topic := f.String("topic", "", "topic name")
	broker.WithZooKeeper(cmd)
	include := f.String("include", "", "regular expression of topics to consume")
	group := f.String("group", "", "consumer group id")
	beginning := f.Bool("from-beginning", false, "start at the earliest offset if the group has no committed offset")
	partition := f.Int32("partition", -1, "only this partition")
	offset := f.String("offset", "latest", "with --partition: start at earliest, latest or this offset")
	most := f.Int64("max-messages", 0, "exit after this many records")
	idle := f.Int("timeout-ms", 0, "exit after this many milliseconds without a record")
	isolation := f.String("isolation-level", "read_uncommitted", "read_uncommitted or read_committed")
	properties := f.StringArray("property", nil, "formatter property as name=value: print.key, print.value, print.timestamp, print.offset, print.partition, print.headers, key.separator, line.separator, null.literal, headers.separator")
	f.StringArrayVar(&broker.Extra, "command-property", nil, "consumer property as name=value; repeatable")
	class := f.String("formatter", defaultFormatter, "formatter class: the default, or OffsetsMessageFormatter for __consumer_offsets")
	file := f.String("formatter-config", "", "properties file for the formatter")
	for _, inert := range []string{"key-deserializer", "value-deserializer"} {
		f.String(inert, "", "ignored: records are printed as bytes")
	}
	f.Bool("skip-message-on-error", false, "ignored")
	f.Bool("enable-systest-events", false, "ignored")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if (*topic == "") == (*include == "") {
			return &cli.UsageError{Err: errors.New("kafka-console-consumer: want exactly one of --topic, --include")}
		}
		print, err := formatterOf(*class, *file, *properties)
		if err != nil {
			return err
		}
		start := "latest"
		if *beginning {
			start = "earliest"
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
		broker.Extra = append([]string{"isolation.level=" + *isolation}, broker.Extra...)
		r := kafkaclient.Reading{Broker: broker, Topics: []string{*topic}, Group: *group, Partition: *partition, At: at,
			Asked: *beginning || cmd.Flags().Changed("offset"), Most: *most, Idle: time.Duration(*idle) * time.Millisecond, Print: print}
		if *include != "" {
			if _, err := regexp.Compile(*include); err != nil {
				return &cli.UsageError{Err: fmt.Errorf("--include %s: %w", *include, err)}
			}
			r.Topics, r.Pattern = []string{*include}, true
		}
		n, err := r.Run(cmd)
		if err == nil || errors.Is(err, cmd.Context().Err()) {
			fmt.Fprintf(cmd.ErrOrStderr(), "Processed a total of %d messages\n", n)
		}
		return err
	}
	return cmd
}

// formatter reads the properties of Kafka's DefaultMessageFormatter.
func formatter(properties []string) (kafkaclient.PrintFunc, error) {
	v := map[string]string{"print.value": "true", "key.separator": "\t", "line.separator": "\n", "headers.separator": ",", "null.literal": "null"}
	for _, p := range properties {
		k, value, ok := strings.Cut(p, "=")
		if !ok {
			return nil, &cli.UsageError{Err: fmt.Errorf("--property %s: want name=value", p)}
		}
		v[k] = value
	}
	on := func(name string) bool { return v[name] == "true" }
	separator, end, null := unescape(v["key.separator"]), unescape(v["line.separator"]), v["null.literal"]
	text := func(b []byte) string {
		if b == nil {
			return null
		}
		return string(b)
	}
	return func(w *bufio.Writer, r *kgo.Record) error {
		var parts []string
		if on("print.timestamp") {
			kind := "CreateTime"
			if r.Attrs.TimestampType() == 1 {
				kind = "LogAppendTime"
			}
			parts = append(parts, kind+":"+strconv.FormatInt(r.Timestamp.UnixMilli(), 10))
		}
		if on("print.partition") {
			parts = append(parts, "Partition:"+strconv.Itoa(int(r.Partition)))
		}
		if on("print.offset") {
			parts = append(parts, "Offset:"+strconv.FormatInt(r.Offset, 10))
		}
		if on("print.headers") {
			var hs []string
			for _, h := range r.Headers {
				hs = append(hs, h.Key+":"+text(h.Value))
			}
			if len(hs) == 0 {
				hs = []string{"NO_HEADERS"}
			}
			parts = append(parts, strings.Join(hs, v["headers.separator"]))
		}
		if on("print.key") {
			parts = append(parts, text(r.Key))
		}
		if on("print.value") {
			parts = append(parts, text(r.Value))
		}
		_, err := w.WriteString(strings.Join(parts, separator) + end)
		return err
	}, nil
}

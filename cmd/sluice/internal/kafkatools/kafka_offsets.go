package kafkatools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
	"github.com/sluicehq/sluice/internal/kafka/kafkaadmin"
)

func newKafkaGetOffsets() *cobra.Command {
	cmd, broker := kafkaCommand("kafka-get-offsets", "Print partition offsets, like kafka-get-offsets.sh", `  sluice kafka-get-offsets --bootstrap-server localhost:9092 --topic orders
  sluice kafka-get-offsets --topic orders --time earliest --partitions 0,1`)
	f := cmd.Flags()
	topic := f.String("topic", "", "regular expression of topics")
	which := f.String("partitions", "", "only these partitions: 0,1")
	at := f.String("time", "latest", "latest (-1), earliest (-2), max-timestamp (-3), earliest-local (-4), latest-tiered (-5) or ms since the epoch")
	topicPartitions := f.String("topic-partitions", "", "topic patterns with partitions, such as orders:0,ord.*:0-3,:1,clicks:2-; a range excludes its end")
	noInternal := f.Bool("exclude-internal-topics", false, "exclude internal topics")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return broker.Asked(cmd, func(ctx context.Context, c *kadm.Client) error {
			picked, err := pickPartitions(*topic, *which, *topicPartitions)
			if err != nil {
				return err
			}
			found, err := matching(ctx, c, *topic, "", *noInternal)
			if err != nil {
				return err
			}
			for i, t := range found {
				found[i].Partitions = slices.DeleteFunc(t.Partitions, func(p kafkaadmin.Partition) bool { return !picked(t.Name, p.Partition) })
			}
			found = slices.DeleteFunc(found, func(t kafkaadmin.Topic) bool { return len(t.Partitions) == 0 })
			return writeOffsets(ctx, cmd.OutOrStdout(), cmd.ErrOrStderr(), c, found, *at)
		})
	}
	return cmd
}

// pickPartitions answers which partitions of the topics are wanted.
func pickPartitions(topic, partitions, both string) (picked func(topic string, p int32) bool, err error) {
	if both == "" {
		wanted := map[string]bool{}
		for _, p := range strings.Split(partitions, ",") {
			p = strings.TrimSpace(p)
			if _, err := strconv.ParseInt(p, 10, 32); err != nil && p != "" {
				return nil, &cli.UsageError{Err: fmt.Errorf("--partitions %s: want numbers, such as 0,1; --topic-partitions takes ranges", partitions)}
			}
			wanted[p] = true
		}
		return func(_ string, p int32) bool { return partitions == "" || wanted[fmt.Sprint(p)] }, nil
	}
	if topic != "" || partitions != "" {
		return nil, &cli.UsageError{Err: fmt.Errorf("--topic-partitions cannot be used with --topic or --partitions")}
	}
	var spans []span
	for _, one := range cli.SplitPatterns(both) {
		s, err := parseSpan(one)
		if err != nil {
			return nil, &cli.UsageError{Err: fmt.Errorf("--topic-partitions %s: %w", one, err)}
		}
		spans = append(spans, s)
	}
	return func(topic string, p int32) bool {
		return slices.ContainsFunc(spans, func(s span) bool { return s.topic.MatchString(topic) && s.from <= uint64(p) && uint64(p) < s.to })
	}, nil
}

// span is the partitions [from, to) of the topics that match.
type span struct {
	topic    *regexp.Regexp
	from, to uint64
}

// parseSpan reads TOPIC:N, TOPIC:FROM-TO, and these without one or the other part.
func parseSpan(text string) (s span, err error) {
	topic, partitions, _ := strings.Cut(text, ":")
	if s.topic, err = regexp.Compile("^(?:" + cmp.Or(topic, ".*") + ")$"); err != nil {
		return s, err
	}
	from, to, ranged := strings.Cut(partitions, "-")
	number := func(text string, otherwise uint64) uint64 {
		if text == "" {
			return otherwise
		}
		n, bad := strconv.ParseUint(text, 10, 32)
		if bad != nil {
			err = errors.New("want topic:0, topic:0-3, topic:3- or topic:-3")
		}
		return n
	}
	s.from, s.to = number(from, 0), number(to, math.MaxUint64)
	if from != "" && !ranged {
		s.to = s.from + 1
	}
	return s, err
}

func writeOffsets(ctx context.Context, w, warn io.Writer, c *kadm.Client, found []kafkaadmin.Topic, at string) error {
	names := kafkaadmin.TopicNames(found)
	if len(names) == 0 {
		return fmt.Errorf("could not match any topic-partitions with the specified filters")
	}
	var listed kadm.ListedOffsets
	var err error
	switch at {
	case "latest", "-1":
		listed, err = c.ListEndOffsets(ctx, names...)
	case "earliest", "-2":
		listed, err = c.ListStartOffsets(ctx, names...)
	case "max-timestamp", "-3":
		listed, err = c.ListMaxTimestampOffsets(ctx, names...)
	case "earliest-local", "-4":
		listed, err = c.ListLocalLogStartOffsets(ctx, names...)
	case "latest-tiered", "-5":
		listed, err = c.ListLatestRemoteOffsets(ctx, names...)
	default:
		ms, bad := strconv.ParseInt(at, 10, 64)
		if bad != nil || ms < 0 {
			return &cli.UsageError{Err: fmt.Errorf("--time %s: want latest, earliest, max-timestamp, earliest-local, latest-tiered or ms since the epoch", at)}
		}
		listed, err = c.ListOffsetsAfterMilli(ctx, ms, names...)
		for _, partitions := range listed { // kadm gives the end offset where no record is that late
			maps.DeleteFunc(partitions, func(_ int32, o kadm.ListedOffset) bool { return o.Timestamp < 0 })
		}
	}
	if !kafkaadmin.Leaderless(err) {
		return kafkaclient.Refusal("list offsets", err, "")
	}
	for _, t := range found {
		for _, p := range t.Partitions {
			o, ok := listed.Lookup(t.Name, p.Partition)
			if p.Leader < 0 {
				fmt.Fprintf(warn, "Skip getting offsets for topic-partition %s-%d since it has no leader.\n", t.Name, p.Partition)
			}
			if ok && o.Err == nil && o.Offset >= 0 { // -1 is none, which Kafka leaves out
				fmt.Fprintf(w, "%s:%d:%d\n", t.Name, p.Partition, o.Offset)
			}
		}
	}
	return nil
}

package kafkatools

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
	"github.com/sluicehq/sluice/internal/kafka/kafkaadmin"
	"github.com/sluicehq/sluice/internal/text/terminal"
)

func newKafkaTopics() *cobra.Command {
	cmd, broker := kafkaCommand("kafka-topics", "Manage topics, like kafka-topics.sh", `  sluice kafka-topics --bootstrap-server localhost:9092 --create --topic orders --partitions 3
  sluice kafka-topics --bootstrap-server localhost:9092 --describe`)
	broker.WithZooKeeper(cmd)
	f := cmd.Flags()
	f.Bool("create", false, "create a topic")
	f.Bool("list", false, "list topics")
	f.Bool("describe", false, "describe topics")
	f.Bool("alter", false, "add partitions")
	f.Bool("delete", false, "delete a topic")
	topic := f.String("topic", "", "topic name; a regular expression except with --create")
	id := f.String("topic-id", "", "with --describe: topic id")
	partitions := f.Int32("partitions", -1, "number of partitions")
	replicas := f.Int16("replication-factor", -1, "replicas per partition")
	assignment := f.String("replica-assignment", "", "broker ids for each partition, such as 1:2,2:3, instead of --partitions and --replication-factor")
	config := f.StringArray("config", nil, "with --create: topic config as name=value; repeatable")
	notExists := f.Bool("if-not-exists", false, "with --create: succeed if the topic already exists")
	exists := f.Bool("if-exists", false, "with --alter, --delete, --describe: succeed if the topic does not exist")
	noInternal := f.Bool("exclude-internal", false, "exclude internal topics")
	f.Bool("topics-with-overrides", false, "with --describe: only topics with config overrides")
	f.Bool("under-replicated-partitions", false, "with --describe: only partitions with replicas out of sync")
	f.Bool("unavailable-partitions", false, "with --describe: only partitions without a leader")
	f.Bool("under-min-isr-partitions", false, "with --describe: only partitions with fewer replicas in sync than min.insync.replicas")
	f.Bool("at-min-isr-partitions", false, "with --describe: only partitions with exactly min.insync.replicas in sync")
	f.Int("partition-size-limit-per-response", 0, inertUsage)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		action, err := oneAction(cmd, "create", "list", "describe", "alter", "delete")
		if err != nil {
			return err
		}
		if *topic == "" && (action == "create" || action == "alter" || action == "delete") {
			return &cli.UsageError{Err: fmt.Errorf("kafka-topics --%s: want --topic", action)}
		}
		if action == "alter" && len(*config) > 0 {
			fmt.Fprintln(cmd.ErrOrStderr(), "warning: --alter ignores --config; use kafka-configs --alter --topic NAME --add-config")
		}
		placed, err := parseAssignment(*assignment)
		if err != nil {
			return err
		}
		return broker.Requested(cmd, func(ctx context.Context, cl *kgo.Client) error {
			out := cmd.OutOrStdout()
			if action == "create" {
				t := kafkaadmin.NewTopic{Partitions: *partitions, Replicas: *replicas, Assignment: placed}
				return kafkaCreate(ctx, cl, out, cmd.ErrOrStderr(), *topic, t, *config, *notExists)
			}
			c := kadm.NewClient(cl)
			found, err := matching(ctx, c, *topic, *id, *noInternal)
			if err != nil {
				return err
			}
			if len(found) == 0 && (*topic != "" || *id != "") && action != "list" {
				if *exists {
					return nil
				}
				printTopicError(out, *topic+*id, "does not exist as expected")
				return fmt.Errorf("topic '%s' does not exist as expected", *topic+*id)
			}
			switch action {
			case "list":
				if len(found) == 0 {
					fmt.Fprintln(out) // as Kafka does
				}
				for _, t := range found {
					fmt.Fprintln(out, t.Name)
				}
				return nil
			case "describe":
				for _, t := range found {
					if t.HasTwoReplicas() {
						kafkaclient.NoteTwoReplicas(ctx, cl, cmd.ErrOrStderr(), t.Name)
					}
				}
				return kafkaDescribe(ctx, cmd, c, found)
			}
			for _, t := range found {
				if action == "alter" {
					err = kafkaGrow(ctx, cl, t, *partitions, placed)
				} else {
					err = kafkaadmin.FirstError(kafkaadmin.DeleteTopics(kafkaclient.ViaAnyBroker(ctx), cl, kafkaadmin.DefaultTimeout, t.Name))
					err = kafkaclient.Refusal("delete topic "+t.Name, err, "")
				}
				if err != nil {
					return err
				}
			}
			return nil
		})
	}
	return cmd
}

// parseAssignment reads 1:2,2:3: the brokers of partition 0, of partition 1, and so
// on.
func parseAssignment(text string) (placed [][]int32, err error) {
	if text == "" {
		return nil, nil
	}
	for one := range strings.SplitSeq(text, ",") {
		var brokers []int32
		for id := range strings.SplitSeq(one, ":") {
			n, err := strconv.ParseInt(strings.TrimSpace(id), 10, 32)
			if err != nil {
				return nil, &cli.UsageError{Err: fmt.Errorf("--replica-assignment %s: want broker ids, such as 1:2,2:3", text)}
			}
			brokers = append(brokers, int32(n))
		}
		placed = append(placed, brokers)
	}
	return placed, nil
}

func kafkaCreate(ctx context.Context, cl *kgo.Client, w, warn io.Writer, name string, topic kafkaadmin.NewTopic, config []string, fine bool) (err error) {
	if topic.Configs, err = kafkaclient.Pairs("config", config); err != nil {
		return err
	}
	create := func() error {
		err := kafkaadmin.FirstError(kafkaadmin.CreateTopics(kafkaclient.ViaAnyBroker(ctx), cl, topic, createTimeout, name))
		return kafkaclient.Refusal("create topic "+name, err, "")
	}
	err = create()
	tooFewBrokers := func(err error) bool { return errors.Is(err, kerr.InvalidReplicationFactor) }
	if tooFewBrokers(err) {
		wait := cli.Wait{For: "more brokers", Limit: joinGrace, Retriable: tooFewBrokers, Notes: warn}
		// A request that is under way may outlast the grace period.
		err = wait.Until(ctx, func(context.Context) error { return create() })
	}
	switch exists := errors.Is(err, kerr.TopicAlreadyExists); {
	case exists && fine:
		return nil
	case exists:
		printTopicError(w, name, "already exists.")
		return fmt.Errorf("%w (TopicExistsException)", err)
	case err != nil:
		return err
	}
	fmt.Fprintf(w, "Created topic %s.\n", name)
	kafkaclient.NoteTwoReplicas(ctx, cl, warn, name)
	kafkaclient.WarnNoEffect(warn, "topics", topic.Configs)
	return nil
}

// joinGrace is how long a new topic waits for enough brokers. Kafka's tool does not wait,
// but the start of its JVM gives them some seconds to join.
const joinGrace = 10 * time.Second

// createTimeout is how long a broker may take to create a topic.
const createTimeout = time.Minute

// printTopicError prints the line that scripts look for in the standard output of Kafka's tool.
func printTopicError(w io.Writer, topic, problem string) {
	fmt.Fprintf(w, "Error while executing topic command : Topic '%s' %s\n", terminal.Escape(topic), problem)
}

// kafkaGrow gives t more partitions. placed says where all are, those that there
// are already, too.
func kafkaGrow(ctx context.Context, cl *kgo.Client, t kafkaadmin.Topic, partitions int32, placed [][]int32) error {
	if partitions < 1 {
		partitions = int32(len(placed))
	}
	if partitions < 1 {
		return &cli.UsageError{Err: errors.New("kafka-topics --alter: want --partitions")}
	}
	scaling := kafkaadmin.Scaling{Topic: t.Name, Count: partitions, Added: placed[min(len(t.Partitions), len(placed)):]}
	return kafkaclient.Refusal("alter topic "+t.Name, kafkaadmin.ScaleTopic(kafkaclient.ViaAnyBroker(ctx), cl, scaling, kafkaadmin.DefaultTimeout), "")
}

// matching are the topics whose whole name matches the expression.
func matching(ctx context.Context, c *kadm.Client, expression, id string, noInternal bool) ([]kafkaadmin.Topic, error) {
	all, err := kafkaadmin.DescribeTopics(ctx, c)
	if err != nil {
		return nil, kafkaclient.Worded(err)
	}
	name, err := regexp.Compile("^(?:" + cli.CommasAsAlternatives(strings.ReplaceAll(strings.Trim(expression, `"' `), " ", "")) + ")$")
	if err != nil {
		return nil, &cli.UsageError{Err: fmt.Errorf("--topic %s: %w", expression, err)}
	}
	return slices.DeleteFunc(all, func(t kafkaadmin.Topic) bool {
		return noInternal && t.Internal || expression != "" && !name.MatchString(t.Name) || id != "" && t.ID != id
	}), nil
}

// partitionReports are the flags that have --describe show some partitions only.
// least is the topic's min.insync.replicas.
var partitionReports = map[string]func(p kafkaadmin.Partition, least int) bool{
	"under-replicated-partitions": func(p kafkaadmin.Partition, _ int) bool { return len(p.InSync) < len(p.Replicas) },
	"unavailable-partitions":      func(p kafkaadmin.Partition, _ int) bool { return p.Leader < 0 },
	"under-min-isr-partitions":    func(p kafkaadmin.Partition, least int) bool { return p.Leader < 0 || len(p.InSync) < least },
	"at-min-isr-partitions":       func(p kafkaadmin.Partition, least int) bool { return len(p.InSync) == least },
}

// kafkaDescribe prints the lines that kafka-topics.sh prints.
func kafkaDescribe(ctx context.Context, cmd *cobra.Command, c *kadm.Client, found []kafkaadmin.Topic) error {
	if len(found) == 0 {
		return nil
	}
	given := cmd.Flags().Changed
	var reports []func(kafkaadmin.Partition, int) bool
	for flag, report := range partitionReports {
		if given(flag) && !given("topics-with-overrides") {
			reports = append(reports, report)
		}
	}
	if err := kafkaadmin.AddConfigs(ctx, c, found, len(reports) > 0); err != nil {
		return kafkaclient.Worded(err)
	}
	w := cmd.OutOrStdout()
	for _, t := range found {
		if given("topics-with-overrides") && len(t.Configs) == 0 {
			continue
		}
		var configs []string
		for _, k := range slices.Sorted(maps.Keys(t.Configs)) {
			configs = append(configs, k+"="+t.Configs[k])
		}
		if len(reports) == 0 {
			fmt.Fprintf(w, "Topic: %s\tTopicId: %s\tPartitionCount: %d\tReplicationFactor: %d\tConfigs: %s\n",
				t.Name, t.ID, len(t.Partitions), t.Replicas, strings.Join(configs, ","))
		}
		if given("topics-with-overrides") {
			continue
		}
		least, _ := strconv.Atoi(t.Configs["min.insync.replicas"])
		for _, p := range t.Partitions {
			if len(reports) > 0 && !slices.ContainsFunc(reports, func(report func(kafkaadmin.Partition, int) bool) bool { return report(p, least) }) {
				continue
			}
			leader := "none"
			if p.Leader >= 0 {
				leader = fmt.Sprint(p.Leader)
			}
			fmt.Fprintf(w, "\tTopic: %s\tPartition: %d\tLeader: %s\tReplicas: %s\tIsr: %s\tElr: \tLastKnownElr: \n",
				t.Name, p.Partition, leader, kafkaclient.Numbers(p.Replicas), kafkaclient.Numbers(p.InSync))
		}
	}
	return nil
}

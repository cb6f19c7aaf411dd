package harness

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// RelayConf moves records from topic "in" through a Kafka source, a Kafka channel over
// topic "mid" and a Kafka sink to topic "out". It has the defaults of all three.
const RelayConf = `a.sources = r
a.channels = c
a.sinks = k
a.sources.r.type = org.apache.flume.source.kafka.KafkaSource
a.sources.r.kafka.bootstrap.servers = PLAINTEXT://ADDR
a.sources.r.kafka.topics = in
a.sources.r.channels = c
a.channels.c.type = org.apache.flume.channel.kafka.KafkaChannel
a.channels.c.kafka.bootstrap.servers = ADDR
a.channels.c.kafka.topic = mid
a.channels.c.kafka.consumer.group.id = channel
a.sinks.k.type = org.apache.flume.sink.kafka.KafkaSink
a.sinks.k.kafka.bootstrap.servers = ADDR
a.sinks.k.kafka.topic = out
a.sinks.k.allowTopicOverride = false
a.sinks.k.channel = c
`

// Relay is an agent of RelayConf and the broker that it uses.
type Relay struct {
	t     *testing.T
	Dir   string
	Addr  string
	Agent *Node
	Sent  int
}

func NewRelay(t *testing.T, dir, addr string) *Relay {
	r := &Relay{t: t, Dir: dir, Addr: addr}
	Must(r.t, os.WriteFile(filepath.Join(dir, "relay.conf"), []byte(strings.ReplaceAll(RelayConf, "ADDR", addr)), 0o600))
	return r
}

func (r *Relay) StartAgent(more ...string) {
	r.t.Helper()
	r.Agent = Start(r.t, filepath.Join(r.Dir, "agent.log"), Command(nil, append([]string{"agent", "-n", "a", "-f", filepath.Join(r.Dir, "relay.conf"),
		"--data", filepath.Join(r.Dir, "agent"), "--http", "127.0.0.1:0", "--ready-json"}, more...)...))
	r.Agent.MustBeReady()
	r.t.Cleanup(func() {
		if r.t.Failed() {
			r.t.Logf("%s\n%s", r.Agent.Get("/readyz?verbose"), r.Agent.Messages())
		}
	})
}

// With runs do with a new client, which knows nothing of deleted topics.
func (r *Relay) With(do func(context.Context, *kgo.Client) error, options ...kgo.Opt) error {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(r.Addr), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	Must(r.t, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(r.t.Context(), StillMax)
	defer cancel()
	return do(ctx, client)
}

func (r *Relay) Create(partitions int32, topics ...string) {
	r.t.Helper()
	for _, topic := range topics {
		Until(r.t, "topic "+topic+" is created", func() bool {
			return r.With(func(ctx context.Context, c *kgo.Client) error {
				_, err := kadm.NewClient(c).CreateTopic(ctx, partitions, 1, nil, topic)
				return err
			}) == nil
		})
	}
}

func (r *Relay) Delete(topic string) {
	r.t.Helper()
	Must(r.t, r.With(func(ctx context.Context, c *kgo.Client) error {
		_, err := kadm.NewClient(c).DeleteTopic(ctx, topic)
		return err
	}))
}

// Send writes n new records to a partition of "in", and returns their values.
func (r *Relay) Send(partition int32, n int) map[string]bool {
	r.t.Helper()
	values := map[string]bool{}
	var records []*kgo.Record
	for range n {
		r.Sent++
		value := fmt.Sprint("record-", r.Sent)
		values[value], records = true, append(records, &kgo.Record{Topic: "in", Partition: partition, Value: []byte(value)})
	}
	Until(r.t, "the records are written", func() bool {
		return r.With(func(ctx context.Context, c *kgo.Client) error { return c.ProduceSync(ctx, records...).FirstErr() }) == nil
	})
	return values
}

// Arrive waits until all of missing are in "out".
func (r *Relay) Arrive(when string, missing map[string]bool) {
	r.t.Helper()
	began := time.Now()
	err := r.With(func(ctx context.Context, c *kgo.Client) error {
		for len(missing) > 0 && ctx.Err() == nil {
			c.PollFetches(ctx).EachRecord(func(record *kgo.Record) { delete(missing, string(record.Value)) })
		}
		return ctx.Err()
	}, kgo.ConsumeTopics("out"), kgo.FetchMaxWait(100*time.Millisecond))
	if err != nil {
		r.t.Fatalf("%s: %v have not arrived", when, missing)
	}
	r.t.Logf("%s: arrived after %v", when, time.Since(began).Round(100*time.Millisecond))
}

func (r *Relay) AwaitReady() {
	r.t.Helper()
	Until(r.t, "the agent is ready", func() bool { return strings.HasPrefix(r.Agent.Get("/readyz"), "200") })
}

// AwaitUnready waits until each of the components is a reason for the agent not to be ready.
func (r *Relay) AwaitUnready(components ...string) {
	r.t.Helper()
	for _, component := range components {
		Until(r.t, component+" is not ready", func() bool {
			health := strings.Join(strings.Fields(r.Agent.Get("/readyz?verbose")), "")
			return strings.HasPrefix(health, "503") && strings.Contains(health, `"part":"agent/a/`+component+`","state":"BACKOFF"`)
		})
	}
}

// SurvivesOutage has the broker go away before the source has read anything.
func (r *Relay) SurvivesOutage(kill, restart func()) {
	r.t.Helper()
	r.AwaitReady()
	kill()
	r.AwaitUnready("source/r", "channel/c", "sink/k")
	restart()
	r.Arrive("after an outage", r.Send(0, 3))
	r.AwaitReady()
}

func (r *Relay) SurvivesTopicChanges() {
	r.t.Helper()
	r.Arrive("at first", r.Send(0, 5))
	for _, topic := range []string{"in", "mid", "out"} {
		r.Delete(topic)
		r.Create(1, topic)
		r.Arrive("after "+topic+" was recreated", r.Send(0, 2))
	}
	Must(r.t, r.With(func(ctx context.Context, c *kgo.Client) error {
		answers, err := kadm.NewClient(c).UpdatePartitions(ctx, 2, "in")
		return errors.Join(err, answers.Error())
	}))
	r.Arrive("in an added partition", r.Send(1, 2))
	r.AwaitReady()
}

// StartApacheKafka runs a one-node Apache Kafka at r.addr. The result kills it; another
// call starts it again with its data.
func (r *Relay) StartApacheKafka(j *Java) (kill func()) {
	r.t.Helper()
	file := filepath.Join(j.Dir, "kafka.properties")
	if _, err := os.Stat(file); err != nil {
		controller := FreeAddr(r.t)
		j.Properties("kafka.properties", map[string]string{
			"process.roles": "broker,controller", "node.id": "1", "log.dirs": filepath.Join(j.Dir, "kafka"),
			"listeners": "PLAINTEXT://" + r.Addr + ",CONTROLLER://" + controller, "controller.listener.names": "CONTROLLER",
			"controller.quorum.voters": "1@" + controller, "log.cleaner.dedupe.buffer.size": "8388608", "auto.create.topics.enable": "false",
			"offsets.topic.replication.factor": "1", "offsets.topic.num.partitions": "1", "group.initial.rebalance.delay.ms": "0",
		})
		if out, errs, err := j.Try("tools", "", "kafka.tools.StorageTool", "format", "-t", "c2x1aWNlLW1pcnJvci1lMg", "-c", file); err != nil {
			r.t.Fatalf("format Kafka's directory: %v\n%s%s", err, out, errs)
		}
	}
	kafka := j.App("tools", "kafka.Kafka", file)
	return func() {
		Must(r.t, kafka.Process.Kill())
		_, _ = kafka.Process.Wait()
	}
}

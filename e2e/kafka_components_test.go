package e2e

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

// relayConf moves records from topic "in" through a Kafka source, a Kafka channel over
// topic "mid" and a Kafka sink to topic "out". It has the defaults of all three.
const relayConf = `a.sources = r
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

// relay is an agent of relayConf and the broker that it uses.
type relay struct {
	t     *testing.T
	dir   string
	addr  string
	agent *node
	sent  int
}

func newRelay(t *testing.T, dir, addr string) *relay {
	r := &relay{t: t, dir: dir, addr: addr}
	r.must(os.WriteFile(filepath.Join(dir, "relay.conf"), []byte(strings.ReplaceAll(relayConf, "ADDR", addr)), 0o600))
	return r
}

func (r *relay) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *relay) startAgent(more ...string) {
	r.t.Helper()
	r.agent = start(r.t, filepath.Join(r.dir, "agent.log"), command(nil, append([]string{"agent", "-n", "a", "-f", filepath.Join(r.dir, "relay.conf"),
		"--data", filepath.Join(r.dir, "agent"), "--http", "127.0.0.1:0", "--ready-json"}, more...)...))
	r.agent.mustBeReady()
	r.t.Cleanup(func() {
		if r.t.Failed() {
			r.t.Logf("%s\n%s", r.agent.get("/readyz?verbose"), r.agent.messages())
		}
	})
}

// with runs do with a new client, which knows nothing of deleted topics.
func (r *relay) with(do func(context.Context, *kgo.Client) error, options ...kgo.Opt) error {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(r.addr), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	r.must(err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(r.t.Context(), stillMax)
	defer cancel()
	return do(ctx, client)
}

func (r *relay) create(partitions int32, topics ...string) {
	r.t.Helper()
	for _, topic := range topics {
		until(r.t, "topic "+topic+" is created", func() bool {
			return r.with(func(ctx context.Context, c *kgo.Client) error {
				_, err := kadm.NewClient(c).CreateTopic(ctx, partitions, 1, nil, topic)
				return err
			}) == nil
		})
	}
}

func (r *relay) delete(topic string) {
	r.t.Helper()
	r.must(r.with(func(ctx context.Context, c *kgo.Client) error {
		_, err := kadm.NewClient(c).DeleteTopic(ctx, topic)
		return err
	}))
}

// send writes n new records to a partition of "in", and returns their values.
func (r *relay) send(partition int32, n int) map[string]bool {
	r.t.Helper()
	values := map[string]bool{}
	var records []*kgo.Record
	for range n {
		r.sent++
		value := fmt.Sprint("record-", r.sent)
		values[value], records = true, append(records, &kgo.Record{Topic: "in", Partition: partition, Value: []byte(value)})
	}
	until(r.t, "the records are written", func() bool {
		return r.with(func(ctx context.Context, c *kgo.Client) error { return c.ProduceSync(ctx, records...).FirstErr() }) == nil
	})
	return values
}

// arrive waits until all of missing are in "out".
func (r *relay) arrive(when string, missing map[string]bool) {
	r.t.Helper()
	began := time.Now()
	err := r.with(func(ctx context.Context, c *kgo.Client) error {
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

func (r *relay) awaitReady() {
	r.t.Helper()
	until(r.t, "the agent is ready", func() bool { return strings.HasPrefix(r.agent.get("/readyz"), "200") })
}

// awaitUnready waits until each of the parts is a reason for the agent not to be ready.
func (r *relay) awaitUnready(parts ...string) {
	r.t.Helper()
	for _, part := range parts {
		until(r.t, part+" is not ready", func() bool {
			health := strings.Join(strings.Fields(r.agent.get("/readyz?verbose")), "")
			return strings.HasPrefix(health, "503") && strings.Contains(health, `"part":"agent/a/`+part+`","state":"BACKOFF"`)
		})
	}
}

// survivesOutage has the broker go away before the source has read anything.
func (r *relay) survivesOutage(kill, restart func()) {
	r.t.Helper()
	r.awaitReady()
	kill()
	r.awaitUnready("source/r", "channel/c", "sink/k")
	restart()
	r.arrive("after an outage", r.send(0, 3))
	r.awaitReady()
}

func (r *relay) survivesTopicChanges() {
	r.t.Helper()
	r.arrive("at first", r.send(0, 5))
	for _, topic := range []string{"in", "mid", "out"} {
		r.delete(topic)
		r.create(1, topic)
		r.arrive("after "+topic+" was recreated", r.send(0, 2))
	}
	r.must(r.with(func(ctx context.Context, c *kgo.Client) error {
		answers, err := kadm.NewClient(c).UpdatePartitions(ctx, 2, "in")
		return errors.Join(err, answers.Error())
	}))
	r.arrive("in an added partition", r.send(1, 2))
	r.awaitReady()
}

func TestKafkaComponentsSurviveTheBadDaysOfAnotherBroker(t *testing.T) {
	long(t)
	t.Parallel()
	r := newRelay(t, workDir(t), freeAddr(t))
	var broker *node
	serve := func() {
		broker = start(t, filepath.Join(r.dir, "broker.log"),
			command(nil, "serve", "--data", filepath.Join(r.dir, "broker"), "--kafka", r.addr, "--http", "127.0.0.1:0", "--ready-json", "--auto-create-topics=false"))
		broker.mustBeReady()
	}
	serve()
	r.create(1, "in", "mid", "out")
	r.startAgent()
	r.survivesOutage(broker.kill, serve)
	r.survivesTopicChanges()
	r.agent.stop()
}

func TestKafkaComponentsFollowRecreatedTopicsOfTheirOwnNode(t *testing.T) {
	long(t)
	t.Parallel()
	r := newRelay(t, workDir(t), freeAddr(t))
	r.startAgent("--kafka", r.addr, "--auto-create-topics=false")
	r.awaitUnready("source/r", "channel/c")
	r.create(1, "in", "mid", "out")
	r.survivesTopicChanges()
	r.agent.stop()
}

// startApacheKafka runs a one-node Apache Kafka at r.addr. The result kills it; another
// call starts it again with its data.
func (r *relay) startApacheKafka(j *java) (kill func()) {
	r.t.Helper()
	file := filepath.Join(j.dir, "kafka.properties")
	if _, err := os.Stat(file); err != nil {
		controller := freeAddr(r.t)
		j.properties("kafka.properties", map[string]string{
			"process.roles": "broker,controller", "node.id": "1", "log.dirs": filepath.Join(j.dir, "kafka"),
			"listeners": "PLAINTEXT://" + r.addr + ",CONTROLLER://" + controller, "controller.listener.names": "CONTROLLER",
			"controller.quorum.voters": "1@" + controller, "log.cleaner.dedupe.buffer.size": "8388608", "auto.create.topics.enable": "false",
			"offsets.topic.replication.factor": "1", "offsets.topic.num.partitions": "1", "group.initial.rebalance.delay.ms": "0",
		})
		if out, errs, err := j.try("tools", "", "kafka.tools.StorageTool", "format", "-t", "c2x1aWNlLW1pcnJvci1lMg", "-c", file); err != nil {
			r.t.Fatalf("format Kafka's directory: %v\n%s%s", err, out, errs)
		}
	}
	kafka := j.app("tools", "kafka.Kafka", file)
	return func() {
		r.must(kafka.Process.Kill())
		_, _ = kafka.Process.Wait()
	}
}

func TestJavaKafkaComponentsSurviveTheBadDaysOfApacheKafka(t *testing.T) {
	j := newJava(t)
	r := newRelay(t, j.dir, freeAddr(t))
	kill := r.startApacheKafka(j)
	r.create(1, "in", "mid", "out")
	r.startAgent()
	r.survivesOutage(kill, func() { kill = r.startApacheKafka(j) })
	r.survivesTopicChanges()

	r.arrive("before the truncation", r.send(0, 10))
	kill()
	for _, partition := range []string{"in-0", "mid-0"} { // their disk is lost
		segments, _ := filepath.Glob(filepath.Join(j.dir, "kafka", partition, "0*"))
		for _, file := range append(segments, filepath.Join(j.dir, "kafka", partition, "leader-epoch-checkpoint")) {
			r.must(os.Remove(file))
		}
	}
	r.startApacheKafka(j)
	r.arrive("after the truncation", r.send(0, 20))
	r.awaitReady()
	r.agent.stop()
}

// The agents run the same file. Whichever joins first leads the groups and assigns the partitions.
func TestJavaKafkaComponentsShareTheirGroupsWithFlume(t *testing.T) {
	j := newJava(t)
	r := newRelay(t, j.dir, freeAddr(t))
	r.startApacheKafka(j)
	r.create(4, "in", "mid", "out")
	share := func(when string, members int) {
		t.Helper()
		until(t, fmt.Sprintf("%s: each group has %d members with partitions", when, members), func() bool {
			return r.with(func(ctx context.Context, c *kgo.Client) error {
				return stableGroups(ctx, c, members, "flume", "channel")
			}) == nil
		})
		for partition := range int32(4) {
			r.arrive(when, r.send(partition, 5))
		}
		// Flume repeats what it has not committed when it is interrupted.
		until(t, when+": all is committed", func() bool {
			return r.with(func(ctx context.Context, c *kgo.Client) error {
				lags, err := kadm.NewClient(c).Lag(ctx, "flume", "channel")
				if err == nil && lags["flume"].Lag.Total()+lags["channel"].Lag.Total() > 0 {
					err = errors.New("a group lags")
				}
				return err
			}) == nil
		})
	}
	r.startAgent()
	share("sluice alone", 1)
	flume := j.app("flume-kafka", "org.apache.flume.node.Application", "-n", "a", "-f", filepath.Join(r.dir, "relay.conf"), "--no-reload-conf")
	share("sluice leads", 2)
	r.agent.stop()
	share("Flume alone", 1)
	r.startAgent()
	share("Flume leads", 2)
	r.must(flume.Process.Signal(os.Interrupt))
	// A JVM that lingers in its shutdown keeps sending heartbeats.
	lingers := time.AfterFunc(30*time.Second, func() { _ = flume.Process.Kill() })
	_, _ = flume.Process.Wait()
	lingers.Stop()
	share("Flume has left", 1)
	r.must(r.with(func(ctx context.Context, c *kgo.Client) error {
		ends, err := kadm.NewClient(c).ListEndOffsets(ctx, "out")
		total := 0
		ends.Each(func(o kadm.ListedOffset) { total += int(o.Offset) })
		if err == nil && total != r.sent {
			t.Errorf("%d records were sent and %d arrived", r.sent, total)
		}
		return err
	}))
}

// stableGroups checks that each group has so many members, all with an assignment.
func stableGroups(ctx context.Context, c *kgo.Client, members int, names ...string) error {
	groups, err := kadm.NewClient(c).DescribeGroups(ctx, names...)
	for _, name := range names {
		if g := groups[name]; err == nil && (g.State != "Stable" || len(g.Members) != members) {
			err = errors.New("it is rebalancing")
		}
		for _, m := range groups[name].Members {
			if assigned, ok := m.Assigned.AsConsumer(); !ok || len(assigned.Topics) == 0 {
				err = errors.New("a member has no partition")
			}
		}
	}
	return err
}

package kindtest_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/kindtest"
	"github.com/sluicehq/sluice/actors/sink/sinktest"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
)

// messageMax is how many bytes of a batch the cluster takes.
const messageMax = 100_000

// TestMain is a Kafka cluster where a test has started it as a process of its
// own: its goroutines are none of the sink's.
func TestMain(m *testing.M) {
	peers.Isolate()
	if os.Getenv("TEST_CLUSTER") == "" {
		os.Exit(m.Run())
	}
	fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t"), kfake.SeedTopics(4, "four"), kfake.SeedTopics(1, "other"),
		kfake.BrokerConfigs(map[string]string{"message.max.bytes": strconv.Itoa(messageMax)}))
	if err != nil {
		fmt.Println("error:", err)
		os.Exit(1)
	}
	fmt.Println(fake.ListenAddrs()[0])
	_, _ = io.Copy(io.Discard, os.Stdin) // until the test ends
	os.Exit(0)
}

// cluster is a Kafka cluster with the topics t (1 partition), other (1) and
// four (4).
type cluster struct {
	t       *testing.T
	servers string
	cmd     *exec.Cmd
	stop    func() // returns when it is gone
}

func newCluster(t *testing.T) *cluster {
	t.Helper()
	c := &cluster{t: t, cmd: exec.Command(os.Args[0])}
	c.cmd.Env = append(os.Environ(), "TEST_CLUSTER=1")
	stdin, err := c.cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	stdout, err := c.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := c.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	c.stop = sync.OnceFunc(func() {
		stdin.Close()
		_ = c.cmd.Wait()
	})
	t.Cleanup(c.stop)
	if _, err := fmt.Fscanln(stdout, &c.servers); err != nil {
		t.Fatal(err)
	}
	return c
}

// read is everything in a topic, in the order of partitions.
func (c *cluster) read(topic string) (all []*kgo.Record) {
	c.t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.servers), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchMaxWait(50*time.Millisecond))
	if err != nil {
		c.t.Fatal(err)
	}
	defer cl.Close()
	for quiet := 0; quiet < 2; {
		ctx, cancel := context.WithTimeout(context.Background(), 300*time.Millisecond)
		got := cl.PollFetches(ctx).Records()
		cancel()
		if all = append(all, got...); len(got) > 0 {
			quiet = 0
		} else {
			quiet++
		}
	}
	return all
}

func TestKafkaKeepsThePromisesOfASink(t *testing.T) {
	tier.Slow(t)
	sinktest.Run(t, func(t *testing.T) sinktest.Target {
		c := newCluster(t)
		return sinktest.Target{
			New: kindtest.Maker("kafka", map[string]string{"kafka.bootstrap.servers": c.servers, "kafka.topic": "t", "kafka.producer.acks": "all"}),
			Read: func(*testing.T) (bodies []string) {
				for _, r := range c.read("t") {
					bodies = append(bodies, string(r.Value))
				}
				return bodies
			},
		}
	})
}

// send sends one event through a sink of these settings and answers what
// stands in the topics afterwards.
func send(t *testing.T, headers, settings map[string]string, topics ...string) ([]*kgo.Record, []string) {
	t.Helper()
	c := newCluster(t)
	settings["kafka.bootstrap.servers"] = c.servers
	var letters []string
	s := makeSink(t, "kafka", settings, api.Env{Log: slog.New(slog.DiscardHandler), Agent: "a1", Name: "k1", Counters: &api.Counters{},
		DeadLetter: func(_ *record.Slab, _ int, code, reason string) { letters = append(letters, code+": "+reason) }})
	defer s.Close()
	slab := record.NewSlab(100)
	defer slab.Release()
	slab.SetTime(1000)
	slab.Append([]byte("body"))
	for k, v := range headers {
		slab.SetHeader(0, k, []byte(v))
	}
	if err := s.Deliver(context.Background(), &api.Batch{Views: []record.View{slab.View()}, First: -1}); err != nil {
		t.Fatal(err)
	}
	var all []*kgo.Record
	for _, topic := range topics {
		all = append(all, c.read(topic)...)
	}
	return all, letters
}

func one(t *testing.T, rs []*kgo.Record) *kgo.Record {
	t.Helper()
	if len(rs) != 1 {
		t.Fatalf("%d records, want 1", len(rs))
	}
	return rs[0]
}

func TestAnEventBecomesARecordAsInFlume(t *testing.T) {
	tier.Medium(t)
	headers := map[string]string{"key": "k", "part": "3", "ts": "77", "h": "v", "ignored": "x"}
	rs, _ := send(t, headers, map[string]string{"kafka.topic": "four", "partitionIdHeader": "part", "timestampHeader": "ts", "header.h": "kafka-h"}, "four")
	r := one(t, rs)
	if string(r.Key) != "k" || r.Partition != 3 || r.Timestamp.UnixMilli() != 77 || string(r.Value) != "body" ||
		len(r.Headers) != 1 || r.Headers[0].Key != "kafka-h" || string(r.Headers[0].Value) != "v" {
		t.Fatalf("%+v", r)
	}
	rs, _ = send(t, map[string]string{"h": "v"}, map[string]string{"kafka.topic": "four", "defaultPartitionId": "2", "useFlumeEventFormat": "true"}, "four")
	if r = one(t, rs); r.Partition != 2 || string(r.Value) != string([]byte{2, 2, 'h', 2, 'v', 0, 8, 'b', 'o', 'd', 'y'}) || time.Since(r.Timestamp) > time.Hour {
		t.Fatalf("%+v", r)
	}
}

func TestTheTopicIsChosenAsInFlume(t *testing.T) {
	tier.Long(t)
	for name, c := range map[string]struct {
		headers, settings map[string]string
		want              string
	}{
		"the header":     {map[string]string{"topic": "other"}, map[string]string{"kafka.topic": "t"}, "other"},
		"another header": {map[string]string{"to": "other"}, map[string]string{"kafka.topic": "t", "topicHeader": "to"}, "other"},
		"no override":    {map[string]string{"topic": "other"}, map[string]string{"kafka.topic": "t", "allowTopicOverride": "false"}, "t"},
		"an escape":      {map[string]string{"where": "other"}, map[string]string{"kafka.topic": "%{where}"}, "other"},
		"the old name":   {nil, map[string]string{"topic": "other"}, "other"},
	} {
		rs, letters := send(t, c.headers, c.settings, "t", "other")
		if r := one(t, rs); r.Topic != c.want || len(letters) > 0 {
			t.Errorf("%s: topic %s, want %s; dead letters %v", name, r.Topic, c.want, letters)
		}
	}
}

// An event that names no partition will never be delivered: it does not stop
// the others.
func TestAnEventThatCannotBeARecordIsADeadLetter(t *testing.T) {
	tier.Medium(t)
	rs, letters := send(t, map[string]string{"part": "x"}, map[string]string{"kafka.topic": "t", "partitionIdHeader": "part"}, "t")
	if len(rs) != 0 || len(letters) != 1 || !strings.HasPrefix(letters[0], "partition:") {
		t.Errorf("part=x: %d records, dead letters %q, want partition:", len(rs), letters)
	}
}

// Events that are too large for the cluster, or for the client, or that name a
// topic which cannot be, cost their neighbours nothing, not even a repetition.
func TestEventsThatAClusterNeverTakesAreDeadLetters(t *testing.T) {
	tier.Slow(t)
	c := newCluster(t)
	var letters []string
	s := makeSink(t, "kafka", map[string]string{"kafka.bootstrap.servers": c.servers, "kafka.topic": "t", "kafka.producer.compression.type": "none"}, api.Env{
		Log: slog.New(slog.DiscardHandler), Counters: &api.Counters{},
		DeadLetter: func(_ *record.Slab, i int, code, _ string) { letters = append(letters, fmt.Sprint(i, " ", code)) },
	})
	defer s.Close()
	if err := kindtest.DeliverTo(t, s, "first"); err != nil { // that the topic is no news
		t.Fatal(err)
	}
	slab := record.NewSlab(100)
	defer slab.Release()
	for i := range 10 {
		size := messageMax / 3
		switch i {
		case 3:
			size = 2 * messageMax
		case 5:
			size = 2 << 20
		}
		slab.Append(append([]byte{'0' + byte(i)}, make([]byte, size)...))
	}
	slab.SetHeader(7, "topic", []byte("no/topic"))
	slab.SetHeader(8, "topic", nil)
	if err := s.Deliver(t.Context(), &api.Batch{Views: []record.View{slab.View()}, First: -1}); err != nil {
		t.Fatal(err)
	}
	got := ""
	for _, r := range c.read("t") {
		got += string(r.Value[:1])
	}
	slices.Sort(letters)
	if want := []string{"3 size", "5 size", "7 topic"}; got != "f0124689" || !slices.Equal(letters, want) {
		t.Errorf("the topic has %s, want f0124689; dead letters %v, want %v", got, letters, want)
	}
}

func TestAnEventWhoseTimeCannotBeReadIsSentAsIfItHadNone(t *testing.T) {
	tier.Long(t)
	for _, text := range []string{"x", "", "-1"} {
		rs, letters := send(t, map[string]string{"ts": text}, map[string]string{"kafka.topic": "t", "timestampHeader": "ts"}, "t")
		if len(letters) > 0 {
			t.Fatalf("ts=%q: dead letters %q", text, letters)
		}
		if at := one(t, rs).Timestamp; time.Since(at) > time.Hour {
			t.Errorf("ts=%q: the record is of %v, want the time when it was sent", text, at)
		}
	}
}

// Whoever takes turns with the sink gets the batch then. How old the event is
// does not matter.
func TestADeliveryToAClusterThatIsDownFailsInTheEnd(t *testing.T) {
	tier.Slow(t)
	for _, acks := range []string{"1", "all"} {
		c := newCluster(t)
		synctest.Test(t, func(t *testing.T) {
			s := makeSink(t, "kafka", map[string]string{"kafka.bootstrap.servers": c.servers, "kafka.topic": "t", "kafka.producer.acks": acks}, api.Env{
				Log: slog.New(slog.DiscardHandler), Counters: &api.Counters{},
			})
			defer s.Close()
			if err := kindtest.DeliverTo(t, s, "an event of 1970"); err != nil {
				t.Fatalf("acks=%s, while the cluster is up: %v", acks, err)
			}
			c.stop()
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			slab := record.NewSlab(100)
			defer slab.Release()
			slab.Append([]byte("x"))
			if err := s.Deliver(ctx, &api.Batch{Views: []record.View{slab.View()}, First: -1}); err == nil || ctx.Err() != nil {
				t.Errorf("acks=%s, when it is down: %v; want an error before the hour is over", acks, err)
			}
		})
	}
}

func TestADeliveryTimeoutOfZeroIsNone(t *testing.T) {
	tier.Slow(t)
	rs, _ := send(t, nil, map[string]string{"kafka.topic": "t", "kafka.producer.delivery.timeout.ms": "0"}, "t")
	one(t, rs)
}

func TestAKafkaSinkThatCannotBeIsToldWhy(t *testing.T) {
	for _, s := range []map[string]string{
		{},
		{"kafka.bootstrap.servers": "localhost"},
		{"kafka.bootstrap.servers": "localhost:1", "kafka.topic": "no topic"},
		{"kafka.bootstrap.servers": "localhost:1", "kafka.producer.acks": "2"},
		{"kafka.bootstrap.servers": "localhost:1", "kafka.producer.transactional.id": "t"},
	} {
		made, err := kindtest.Maker("kafka", s)(api.Env{Log: slog.New(slog.DiscardHandler), Counters: &api.Counters{}})
		if err == nil {
			made.Close()
			t.Errorf("%v is taken", s)
		}
	}
}

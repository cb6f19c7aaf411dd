package harness

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// NewClient is a client of its own, which knows nothing of the cluster's past.
func (c *Cluster) NewClient(opts ...kgo.Opt) *kgo.Client {
	c.T.Helper()
	return NewClient(c.T, slices.Concat(Patient(), opts, []kgo.Opt{kgo.SeedBrokers(c.Seeds()...), kgo.RecordPartitioner(kgo.ManualPartitioner())})...)
}

// NewClient returns a client that is closed when the test ends.
func NewClient(t *testing.T, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(opts...)
	Must(t, err)
	t.Cleanup(client.Close)
	return client
}

// ProduceTo writes value to each of the first partitions of topic, and returns the last record.
func ProduceTo(t *testing.T, client *kgo.Client, topic string, partitions int32, value string) (last *kgo.Record) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), StillMax)
	defer cancel()
	for p := range partitions {
		last = &kgo.Record{Topic: topic, Partition: p, Value: []byte(value)}
		if err := client.ProduceSync(ctx, last).FirstErr(); err != nil {
			t.Fatalf("produce %q to %s-%d: %v", value, topic, p, err)
		}
	}
	return last
}

// ReadCommitted returns the values of each partition, up to and including last.
func (c *Cluster) ReadCommitted(topic string, partitions int, last string) []string {
	c.T.Helper()
	ctx, cancel := context.WithTimeout(c.T.Context(), StillMax)
	defer cancel()
	reader := c.NewClient(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	values := make([]string, partitions)
	for slices.ContainsFunc(values, func(v string) bool { return !strings.HasSuffix(v, last) }) {
		if ctx.Err() != nil {
			c.T.Fatalf("%s: read %q, and not %q from every partition", topic, values, last)
		}
		reader.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			values[r.Partition] = strings.TrimSpace(values[r.Partition] + " " + string(r.Value))
		})
	}
	return values
}

// Patient are the options of clients that look again soon: how long a client
// holds on to what it knew is not what is tested here.
func Patient() []kgo.Opt {
	return []kgo.Opt{
		kgo.MetadataMinAge(100 * time.Millisecond), kgo.MetadataMaxAge(300 * time.Millisecond), kgo.ConnIdleTimeout(time.Minute),
		kgo.AlwaysRetryEOF(), // else a kill during the first request of a connection is taken for missing SASL
		kgo.DialTimeout(time.Second), kgo.ProduceRequestTimeout(2 * time.Second), kgo.RequestTimeoutOverhead(2 * time.Second), kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }),
	}
}

// Client is the test's own.
func (c *Cluster) Client() *kgo.Client {
	c.T.Helper()
	c.Call.Do(func() {
		c.One = NewClient(c.T, append(Patient(), kgo.SeedBrokers(c.Seeds()...))...)
	})
	return c.One
}

func (c *Cluster) Admin() *kadm.Client { return kadm.NewClient(c.Client()) }

// Create makes a topic and waits until each of its partitions has a leader and
// all replicas.
func (c *Cluster) Create(topic string, partitions int32, replicas int16, configs ...string) {
	c.T.Helper()
	settings := map[string]*string{}
	for i := 0; i+1 < len(configs); i += 2 {
		settings[configs[i]] = &configs[i+1]
	}
	ctx, cancel := context.WithTimeout(c.T.Context(), StillMax)
	defer cancel()
	a := c.Admin()
	answer, err := a.CreateTopic(ctx, partitions, replicas, settings, topic)
	if err == nil {
		err = answer.Err
	}
	if err != nil {
		c.T.Fatalf("create topic %s: %v %s", topic, err, answer.ErrMessage)
	}
	c.AwaitInSync(topic, int(partitions), int(replicas))
}

// Topic is what the cluster says of a topic; what it does not say is an error.
func (c *Cluster) Topic(a *kadm.Client, name string) (kadm.TopicDetail, error) {
	ctx, cancel := context.WithTimeout(c.T.Context(), 5*time.Second)
	defer cancel()
	all, err := a.ListTopics(ctx, name)
	if err != nil {
		return kadm.TopicDetail{}, err
	}
	return all[name], all[name].Err
}

// AwaitInSync waits until every partition has a leader, and that many replicas
// that all are in sync.
func (c *Cluster) AwaitInSync(topic string, partitions, replicas int) (took time.Duration) {
	c.T.Helper()
	began, a := time.Now(), c.Admin()
	var last string
	defer func() {
		if c.T.Failed() {
			c.T.Logf("topic %s: %s", topic, last)
		}
	}()
	Until(c.T, fmt.Sprintf("%s has %d partitions with %d replicas in sync", topic, partitions, replicas), func() bool {
		d, err := c.Topic(a, topic)
		if err != nil {
			last = err.Error()
			return false
		}
		last = fmt.Sprintf("%+v", d.Partitions)
		for _, p := range d.Partitions {
			if p.Err != nil || p.Leader < 0 || len(p.Replicas) != replicas || len(p.ISR) != replicas {
				return false
			}
		}
		return len(d.Partitions) == partitions
	})
	return time.Since(began)
}

// Leader is the node that leads a partition.
func (c *Cluster) Leader(topic string, partition int32) *Member {
	c.T.Helper()
	a := c.Admin()
	var leader int32
	Until(c.T, fmt.Sprintf("%s-%d has a leader", topic, partition), func() bool {
		d, err := c.Topic(a, topic)
		if err != nil {
			return false
		}
		leader = d.Partitions[partition].Leader
		return leader > 0
	})
	return c.Nodes[leader]
}

// Leads counts the partitions of a topic that each node leads, by its number.
func (c *Cluster) Leads(topic string) []int {
	c.T.Helper()
	counts := make([]int, len(c.Nodes))
	a := c.Admin()
	Until(c.T, "every partition of "+topic+" has a leader", func() bool {
		clear(counts)
		d, err := c.Topic(a, topic)
		if err != nil {
			return false
		}
		for _, p := range d.Partitions {
			if p.Leader <= 0 || p.Err != nil {
				return false
			}
			counts[p.Leader]++
		}
		return true
	})
	return counts
}

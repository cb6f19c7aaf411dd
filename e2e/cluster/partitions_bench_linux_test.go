package cluster

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/admin"
)

const (
	partitionsPerTopic = 100
	// settleFor lets groups become quiescent and the runtime return the memory of a burst.
	settleFor = 45 * time.Second
	idleFor   = 60 * time.Second
)

// This is also the benchmark of a large cluster: with SLUICE_PARTITIONS set to a size it
// measures idle nodes too, and -v prints the figures of docs/benchmarks.md.
func TestANodeReturnsToManyPartitions(t *testing.T) {
	partitions, text := 10_000, os.Getenv("SLUICE_PARTITIONS")
	if text == "" {
		tier.Full(t)
	} else if partitions, _ = strconv.Atoi(text); partitions <= 0 || partitions%partitionsPerTopic != 0 {
		t.Fatalf("SLUICE_PARTITIONS is %q; want a multiple of %d", text, partitionsPerTopic)
	}
	c := &largeCluster{Cluster: harness.NewCluster(t, harness.ClusterSettings{}), partitions: partitions, benchmark: text != ""}
	empty := c.each((*harness.BenchNode).AnonymousKB)

	c.measure("create", func() {
		for i := range partitions / partitionsPerTopic {
			c.topics = append(c.topics, fmt.Sprintf("t%d", i))
			if _, err := c.Admin().CreateTopic(t.Context(), partitionsPerTopic, 3, nil, c.topics[i]); err != nil {
				t.Fatalf("create topic %s: %v", c.topics[i], err)
			}
		}
		c.awaitHealthy()
	})
	c.idle("idle", empty)
	t.Logf("/metrics: %d lines", strings.Count(c.Nodes[1].Is().Get("/metrics"), "\n"))

	c.measure("kill n3, until all have a leader", func() {
		c.Nodes[3].Kill()
		c.await("every partition has a leader again", func(s admin.ClusterStatus) int {
			return len(s.Leaderless) + s.Nodes[2].Leaders
		})
	})
	c.measure("write a record to each", c.writeToEach)
	c.idle("idle without n3", empty)

	before := c.leaders()
	c.measure("start n3, until healthy", func() {
		c.Nodes[3].Start()
		c.awaitHealthy()
	})
	c.measure("until n3 leads its share", func() {
		c.await("n3 leads its share", func(s admin.ClusterStatus) int { return max(0, partitions/3-s.Nodes[2].Leaders) })
		c.awaitHealthy()
	})
	if lost := unplannedElections(before, c.leaders()); len(lost) > 0 {
		t.Errorf("%d partitions lost their leader when n3 returned, want only transfers to preferred leaders: %q", len(lost), lost[:min(len(lost), 5)])
	}
	c.idle("idle again", empty)

	// Without n1 every partition needs the replica that n3 has caught up.
	c.Nodes[1].Kill()
	c.writeToEach()
	ends, err := c.Admin().ListEndOffsets(t.Context(), c.topics...)
	if err != nil {
		t.Fatal(err)
	}
	ends.Each(func(o kadm.ListedOffset) {
		if o.Err != nil || o.Offset != 2 {
			t.Fatalf("%s-%d ends at %d, %v; want 2 records", o.Topic, o.Partition, o.Offset, o.Err)
		}
	})
}

// largeCluster measures three nodes with many partitions.
type largeCluster struct {
	*harness.Cluster
	partitions int
	topics     []string
	benchmark  bool
}

// each reads a metric of every node; 0 for one that does not run.
func (c *largeCluster) each(metric func(*harness.BenchNode) float64) []float64 {
	values := make([]float64, len(c.Nodes)-1)
	for i, m := range c.Nodes[1:] {
		if n := m.Is(); n != nil {
			values[i] = metric(&harness.BenchNode{B: c.T, PID: n.Cmd.Process.Pid})
		}
	}
	return values
}

// growth is by how much a metric of every node exceeds before, divided by per.
func (c *largeCluster) growth(metric func(*harness.BenchNode) float64, before []float64, per float64) []float64 {
	values := c.each(metric)
	for i := range values {
		values[i] = max(0, values[i]-before[i]) / per
	}
	return values
}

func (c *largeCluster) measure(what string, do func()) {
	began, cpu := time.Now(), c.each((*harness.BenchNode).CPUSeconds)
	do()
	c.T.Logf("%s: %.1f s, CPU seconds by node %.1f", what, time.Since(began).Seconds(), c.growth((*harness.BenchNode).CPUSeconds, cpu, 1))
}

func (c *largeCluster) idle(what string, emptyKB []float64) {
	if !c.benchmark {
		time.Sleep(5 * time.Second) // until the groups are quiescent
		return
	}
	time.Sleep(settleFor)
	cpu := c.each((*harness.BenchNode).CPUSeconds)
	time.Sleep(idleFor)
	c.T.Logf("%s: cores by node %.3f, kB per replica %.1f", what,
		c.growth((*harness.BenchNode).CPUSeconds, cpu, idleFor.Seconds()), c.growth((*harness.BenchNode).AnonymousKB, emptyKB, float64(c.partitions)))
}

// await waits until every running node counts nothing as missing. Only a standstill fails.
func (c *largeCluster) await(what string, missing func(admin.ClusterStatus) int) {
	c.T.Helper()
	for _, m := range c.Nodes[1:] {
		if m.Is() == nil {
			continue
		}
		client, err := admin.NewClient("http://" + m.HTTP)
		if err != nil {
			c.T.Fatal(err)
		}
		least := -1
		harness.UntilStill(c.T, what+", as "+m.Name()+" says", func() (done, moved bool) {
			s, err := client.Cluster(c.T.Context())
			if err == nil {
				if n := missing(s); least < 0 || n < least {
					least, moved = n, true
				}
			}
			if least != 0 {
				time.Sleep(500 * time.Millisecond) // asking costs the node CPU
			}
			return least == 0, moved
		})
	}
}

func (c *largeCluster) awaitHealthy() {
	c.T.Helper()
	c.await("the cluster is healthy", func(s admin.ClusterStatus) int {
		return len(s.Problems()) + len(s.Leaderless) + len(s.Behind) + max(0, c.partitions-s.Partitions)
	})
}

func (c *largeCluster) writeToEach() {
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Seeds()...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MaxBufferedRecords(c.partitions), kgo.MetadataMinAge(time.Second))
	if err != nil {
		c.T.Fatal(err)
	}
	defer client.Close()
	var records []*kgo.Record
	for _, topic := range c.topics {
		for p := range int32(partitionsPerTopic) {
			records = append(records, &kgo.Record{Topic: topic, Partition: p, Value: []byte("x")})
		}
	}
	ctx, cancel := context.WithTimeout(c.T.Context(), 5*harness.StillMax)
	defer cancel()
	if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		c.T.Fatalf("write a record to each partition: %v", err)
	}
}

func (c *largeCluster) leaders() kadm.TopicDetails {
	all, err := c.Admin().ListTopics(c.T.Context(), c.topics...)
	if err != nil {
		c.T.Fatal(err)
	}
	return all
}

// unplannedElections lists the partitions that had any election but one transfer to their preferred leader.
func unplannedElections(before, after kadm.TopicDetails) (list []string) {
	after.EachPartition(func(is kadm.PartitionDetail) {
		was := before[is.Topic].Partitions[is.Partition]
		want := was.LeaderEpoch
		if was.Leader != is.Leader && is.Leader == is.Replicas[0] {
			want++
		}
		if is.LeaderEpoch != want {
			list = append(list, fmt.Sprintf("%s-%d: n%d in epoch %d, then n%d in %d", is.Topic, is.Partition, was.Leader, was.LeaderEpoch, is.Leader, is.LeaderEpoch))
		}
	})
	return list
}

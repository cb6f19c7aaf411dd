package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// numberedKeys are enough for each partition to have some.
const numberedKeys = 60

// numbered is a producer that counts up for each of many keys, and a group that
// reads it.
type numbered struct {
	c *harness.Cluster

	mu          sync.Mutex
	acked, read [numberedKeys]int // the highest number, by key
	to, from    map[int32]int     // records written and read, by partition
	wrong       error             // the first
}

// repeat has a client do step again and again, until end is called.
func (n *numbered) repeat(step func(context.Context, *kgo.Client), more ...kgo.Opt) (end func()) {
	t := n.c.T
	t.Helper()
	client, err := kgo.NewClient(append(append(harness.Patient(), more...), kgo.SeedBrokers(n.c.Seeds()...))...)
	if err != nil {
		t.Fatal(err)
	}
	return task.Background(t.Context(), func(ctx context.Context) {
		defer client.Close()
		for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
			step(ctx, client)
		}
	})
}

// writes starts the producer.
func (n *numbered) writes() (end func()) {
	number := 0
	return n.repeat(func(_ context.Context, client *kgo.Client) {
		number++
		var round []*kgo.Record
		for key := range numberedKeys {
			round = append(round, kgo.KeyStringRecord(strconv.Itoa(key), strconv.Itoa(number)))
		}
		err := client.ProduceSync(n.c.T.Context(), round...).FirstErr()
		n.mu.Lock()
		defer n.mu.Unlock()
		n.wrong = cmp.Or(n.wrong, err)
		for key, r := range round {
			n.acked[key] = number
			n.to[r.Partition]++
		}
	}, kgo.DefaultProduceTopic("orders"), kgo.UnknownTopicRetries(-1))
}

// joins starts two members, which fetch little at a time. A record may come again
// after a rebalance, but none before those of its key with lower numbers.
func (n *numbered) joins() (leave func()) {
	poll := func(ctx context.Context, client *kgo.Client) {
		fetches := client.PollFetches(ctx)
		n.mu.Lock()
		defer n.mu.Unlock()
		fetches.EachRecord(func(r *kgo.Record) {
			key, _ := strconv.Atoi(string(r.Key))
			number, _ := strconv.Atoi(string(r.Value))
			if number > n.read[key]+1 && n.wrong == nil {
				n.wrong = fmt.Errorf("number %d of key %d comes from partition %d after number %d", number, key, r.Partition, n.read[key])
			}
			n.read[key] = max(n.read[key], number)
			n.from[r.Partition]++
		})
	}
	member := []kgo.Opt{
		kgo.ConsumerGroup("readers"), kgo.ConsumeTopics("orders"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.AutoCommitInterval(100 * time.Millisecond), kgo.HeartbeatInterval(200 * time.Millisecond), kgo.FetchMaxPartitionBytes(2 << 10),
	}
	first, second := n.repeat(poll, member...), n.repeat(poll, member...)
	return func() {
		first()
		second()
	}
}

// until is that of all tests, under the lock; it ends with the first thing that is wrong.
func (n *numbered) until(what string, done func() bool) {
	n.c.T.Helper()
	harness.Until(n.c.T, what, func() bool {
		n.mu.Lock()
		defer n.mu.Unlock()
		if n.wrong != nil {
			n.c.T.Fatalf("before %s: %v", what, n.wrong)
		}
		return done()
	})
}

// A topic grows while its group is behind, and a node is killed before it has sealed
// what it leads, or while it coordinates the group that is held back.
func TestAnOrderedTopicThatGrowsKeepsKeysInOrderWhenANodeIsKilled(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	rnd := harness.Choices(t, 2180)
	// What a producer holds for a leader that was killed must arrive before the seal.
	settle := strconv.FormatInt((2 * killGap).Milliseconds(), 10)
	c.Create("orders", 2, 3, "scale", "ordered", "scale.settle.ms", settle)
	n := &numbered{c: c, to: map[int32]int{}, from: map[int32]int{}}
	end, leave := n.writes(), n.joins()
	harness.Until(t, "the group has committed in both partitions", func() bool {
		offsets, err := c.Admin().FetchOffsets(t.Context(), "readers")
		return err == nil && offsets["orders"][0].At > 0 && offsets["orders"][1].At > 0
	})
	for round, partitions := range []int{4, 8} {
		leave()
		n.until("the group is behind", func() bool { return n.acked[0] > slices.Max(n.read[:])+100 })
		victim := c.Leader("orders", rnd.Int32N(2))
		if round == 1 {
			victim = coordinator(c, "readers")
		}
		c.Nodes[1+rnd.IntN(3)].Do("scale", "topic", "orders", "--partitions", strconv.Itoa(partitions))
		victim.Kill()
		n.until("every partition is written to", func() bool { return len(n.to) == partitions })
		leave = n.joins()
		n.until("every partition is read", func() bool { return len(n.from) == partitions })
		victim.Start()
		c.AwaitInSync("orders", partitions, 3)
	}
	end()
	n.until("everything is read", func() bool { return n.read == n.acked })
	leave()
	t.Logf("records by partition: written %v, read %v", n.to, n.from)
	c.StopAll()
}

func TestAReplicatedPartitionThatIsAddedAgainReusesNoOffset(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	c.Create("orders", 2, 3, "scale", "ordered", "scale.settle.ms", "0")
	produce := func(want int64) {
		t.Helper()
		client := c.NewClient(kgo.RecordPartitioner(kgo.ManualPartitioner()))
		if got := harness.ProduceTo(t, client, "orders", 2, "x").Offset; got != want {
			t.Fatalf("the record has offset %d, want %d", got, want)
		}
	}
	produce(0)
	produce(1)
	c.Nodes[1].Do("topic", "trim", "orders", "--partition", "1", "--before", "end", "--yes")
	c.Nodes[1].Do("scale", "topic", "orders", "--partitions", "1")
	harness.Until(t, "the topic has shrunk", func() bool {
		topics, err := c.Admin().ListTopics(t.Context(), "orders")
		return err == nil && len(topics["orders"].Partitions) == 1
	})
	c.Nodes[1].Do("scale", "topic", "orders", "--partitions", "2")
	c.AwaitInSync("orders", 2, 3)
	produce(2)
	leader := c.Leader("orders", 1)
	leader.Kill()
	produce(3)
	leader.Start()
	c.AwaitInSync("orders", 2, 3)
	c.StopAll()
}

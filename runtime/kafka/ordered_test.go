package kafka

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/testing/tier"
)

// numbers is a producer of numbered records for each of many keys, and a group
// that reads them.
type numbers struct {
	t    *testing.T
	w    *whole
	sent [40]int

	mu      sync.Mutex
	read    [40]int
	from    map[int32]int // records by partition
	fault   string
	longest time.Duration // that a record took
}

// produce produces until enough says so.
func (n *numbers) produce(enough func() bool) {
	n.t.Helper()
	c := n.client(kgo.ProducerLinger(5 * time.Millisecond))
	defer c.Close()
	pace := time.NewTicker(10 * time.Millisecond)
	defer pace.Stop()
	for !enough() {
		for key := range n.sent {
			n.sent[key]++
			r := &kgo.Record{Topic: "orders", Key: fmt.Append(nil, "key ", key), Value: fmt.Append(nil, n.sent[key]), Headers: []kgo.RecordHeader{{Key: strconv.Itoa(key)}}}
			c.Produce(context.Background(), r, func(_ *kgo.Record, err error) {
				if err != nil {
					n.found("not produced: " + err.Error())
				}
			})
		}
		<-pace.C
	}
	if err := c.Flush(context.Background()); err != nil {
		n.t.Fatal(err)
	}
}

func (n *numbers) client(more ...kgo.Opt) *kgo.Client {
	n.t.Helper()
	return newKafkaClient(n.t, append(more, kgo.SeedBrokers(n.w.addr), kgo.MetadataMinAge(50*time.Millisecond), kgo.MetadataMaxAge(500*time.Millisecond))...)
}

// consume reads as a member of the group until ctx ends. A record may come again
// after a rebalance, but none before those with lower numbers.
func (n *numbers) consume(ctx context.Context) {
	c := n.client(kgo.ConsumerGroup("readers"), kgo.ConsumeTopics("orders"), kgo.AutoCommitInterval(100*time.Millisecond),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.HeartbeatInterval(100*time.Millisecond), kgo.FetchMaxPartitionBytes(8<<10))
	defer c.Close()
	for ctx.Err() == nil {
		c.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			key, _ := strconv.Atoi(r.Headers[0].Key)
			number, _ := strconv.Atoi(string(r.Value))
			n.mu.Lock()
			defer n.mu.Unlock()
			if number > n.read[key]+1 && n.fault == "" {
				n.fault = fmt.Sprintf("number %d of key %d comes from partition %d after number %d", number, key, r.Partition, n.read[key])
			}
			n.read[key] = max(n.read[key], number)
			n.from[r.Partition]++
			n.longest = max(n.longest, time.Since(r.Timestamp))
		})
	}
}

func (n *numbers) found(fault string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.fault = fault
}

func (n *numbers) has(what func() bool) func() bool {
	late := time.Now().Add(time.Minute)
	return func() bool {
		n.mu.Lock()
		defer n.mu.Unlock()
		if n.fault != "" {
			n.t.Fatal(n.fault)
		}
		if time.Now().After(late) {
			n.t.Fatalf("nothing goes on: read %v of %v, by partition %v", n.read, n.sent, n.from)
		}
		return what()
	}
}

func (n *numbers) await(what func() bool) {
	look := time.NewTicker(20 * time.Millisecond)
	defer look.Stop()
	for enough := n.has(what); !enough(); {
		<-look.C
	}
}

func (n *numbers) scale(partitions int) {
	n.t.Helper()
	c := n.client()
	defer c.Close()
	answers, err := kadm.NewClient(c).UpdatePartitions(context.Background(), partitions, "orders")
	if err == nil {
		err = answers.Error()
	}
	if err != nil {
		n.t.Fatal(err)
	}
}

// trim deletes all records of partitions.
func (n *numbers) trim(partitions ...int32) {
	n.t.Helper()
	c := n.client()
	defer c.Close()
	var ends kadm.Offsets
	for _, p := range partitions {
		ends.AddOffset("orders", p, -1, -1)
	}
	answers, err := kadm.NewClient(c).DeleteRecords(n.t.Context(), ends)
	if err == nil {
		err = answers.Error()
	}
	if err != nil {
		n.t.Fatal(err)
	}
}

// join has two members read until the returned function is called.
func (n *numbers) join() (leave func()) {
	ctx, end := context.WithCancel(context.Background())
	var members sync.WaitGroup
	for range 2 {
		members.Go(func() { n.consume(ctx) })
	}
	return sync.OnceFunc(func() { end(); members.Wait() })
}

// rounds is enough when every key has so many records more.
func (n *numbers) rounds(more int) func() bool {
	to := n.sent[0] + more
	return n.has(func() bool { return n.sent[0] >= to })
}

// Keys go to other partitions when there are more or fewer. A group that is behind
// reads the records of each in order even so, and all of them.
func TestAnOrderedTopicKeepsItsOrderWithOtherPartitions(t *testing.T) {
	if tier.Sample() {
		t.Skip("it waits for producers to settle, and runs with SLUICE_LONG=1, without -short")
	}
	n := &numbers{t: t, w: startWhole(t), from: map[int32]int{}}
	n.w.topic("orders", 2, "scale", "ordered", "scale.settle.ms", "2000")
	leave := n.join()
	defer func() { leave() }()
	n.produce(n.has(func() bool { return n.read[0] > 20 && n.read[1] > 20 }))
	leave()

	n.produce(n.rounds(200))
	n.scale(6)
	n.produce(n.rounds(100))
	leave = n.join()
	n.produce(n.has(func() bool { return n.from[2] > 0 && n.from[3] > 0 && n.from[4] > 0 && n.from[5] > 0 }))
	n.await(func() bool { return n.read == n.sent })
	t.Logf("from 2 to 6 partitions: records by partition %v", n.from)

	// That the group has read everything deletes nothing, and one empty partition refuses nothing.
	n.scale(3)
	n.trim(5)
	n.await(func() bool {
		is, _ := n.w.cluster.image().Topic("orders")
		if is.Retired(3) || is.Retired(4) {
			t.Fatalf("partitions that hold records are about to be deleted: %s", is.Seals())
		}
		return is.Retired(5)
	})
	n.produce(n.rounds(20))
	n.await(func() bool { return n.read == n.sent })

	n.trim(3, 4, 5) // nobody writes meanwhile
	began := time.Now()
	n.await(func() bool {
		is, _ := n.w.cluster.image().Topic("orders")
		return len(is.Partitions) == 3
	})
	t.Logf("from 6 to 3 partitions: they were gone after %v", time.Since(began))
	n.produce(n.rounds(50))
	n.await(func() bool { return n.read == n.sent })
}

// What a group that keeps up notices of more partitions is a pause for some keys.
func TestAGroupThatKeepsUpWaitsForProducersToSettle(t *testing.T) {
	if tier.Sample() {
		t.Skip("it waits for producers to settle, and runs with SLUICE_LONG=1, without -short")
	}
	n := &numbers{t: t, w: startWhole(t), from: map[int32]int{}}
	n.w.topic("orders", 2, "scale", "ordered", "scale.settle.ms", "2000")
	defer n.join()()
	n.produce(n.has(func() bool { return n.read[0] > 20 && n.read[1] > 20 }))
	n.scale(6)
	n.produce(n.has(func() bool { return n.from[2] > 0 && n.from[3] > 0 && n.from[4] > 0 && n.from[5] > 0 }))
	n.await(func() bool { return n.read == n.sent })
	t.Logf("a record took %v at most", n.longest)
}

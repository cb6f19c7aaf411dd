package kafka

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// passed counts the records that a client was sent, also those that it does not
// give out.
type passed struct{ records atomic.Int64 }

func (p *passed) OnFetchBatchRead(_ kgo.BrokerMetadata, _ string, _ int32, m kgo.FetchBatchMetrics) {
	p.records.Add(int64(m.NumRecords))
}

// A reader of what is committed, whose last records are of one life of the node and
// who has passed an aborted transaction of the next, is not told of a loss in the
// one after that.
func TestAReaderPastAnAbortedTransactionLosesNothingWithTheNextLife(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	k := harness.NewKafkaNode(t)
	k.CreateTopic("orders", 1)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	transaction := func(id string, records int, end kgo.TransactionEndTry) {
		t.Helper()
		c := harness.NewClient(t, kgo.SeedBrokers(k.Addr), kgo.TransactionalID(id), kgo.DefaultProduceTopic("orders"))
		defer c.Close()
		if err := c.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		for i := range records {
			if err := c.ProduceSync(ctx, kgo.StringRecord(fmt.Sprint(id, i))).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		if err := c.EndTransaction(ctx, end); err != nil {
			t.Fatal(err)
		}
	}
	seen := &passed{}
	reader := harness.NewClient(t, kgo.SeedBrokers(k.Addr), kgo.ConsumeTopics("orders"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(100*time.Millisecond), kgo.MetadataMinAge(100*time.Millisecond), kgo.WithHooks(seen))
	got, sent := 0, int64(0)
	read := func(want int, more int64) {
		t.Helper()
		want, sent = got+want, sent+more
		for got < want || seen.records.Load() < sent {
			some, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
			f := reader.PollFetches(some)
			cancel()
			f.EachError(func(_ string, _ int32, err error) {
				if !errors.Is(err, context.DeadlineExceeded) {
					t.Error(err)
				}
			})
			got += f.NumRecords()
			if ctx.Err() != nil {
				t.Fatalf("%d records given out, %d sent", got, seen.records.Load())
			}
		}
	}
	again := func() { k.Kill(); k.Start() }

	transaction("a", 10, kgo.TryCommit)
	read(10, 11)
	again()
	transaction("b", 20, kgo.TryAbort)
	read(0, 21)
	some, stop := context.WithTimeout(ctx, 300*time.Millisecond)
	reader.PollFetches(some) // it is where the fetch ended
	stop()
	again()
	ends(k, ctx, "orders", map[int32]int64{0: 11, 1: 32})
	transaction("c", 10, kgo.TryCommit)
	read(10, 11)
}

func ends(k *harness.KafkaNode, ctx context.Context, name string, want map[int32]int64) {
	k.T.Helper()
	c := harness.NewClient(k.T, kgo.SeedBrokers(k.Addr))
	defer c.Close()
	for epoch, end := range want {
		req := kmsg.NewPtrOffsetForLeaderEpochRequest()
		topic, p := kmsg.NewOffsetForLeaderEpochRequestTopic(), kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
		p.LeaderEpoch = epoch
		topic.Topic, topic.Partitions = name, append(topic.Partitions, p)
		req.Topics = append(req.Topics, topic)
		resp, err := c.Request(ctx, req)
		if err != nil {
			k.T.Fatal(err)
		}
		if got := resp.(*kmsg.OffsetForLeaderEpochResponse).Topics[0].Partitions[0]; got.LeaderEpoch != epoch || got.EndOffset != end {
			k.T.Errorf("epoch %d ends at %d of %d, want %d", epoch, got.EndOffset, got.LeaderEpoch, end)
		}
	}
}

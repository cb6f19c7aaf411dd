package cluster

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/totals"
	"github.com/sluicehq/sluice/internal/tierstore"
)

const (
	bulkBytes = 50_000
	// The first byte of a key; a sequence number follows.
	bulkKey, committedKey, abortedKey = 'b', 'c', 'a'
)

// bulkLoad writes numbered records that do not compress, and checks them as a stream: the
// checker of e2e/internal/check keeps what it reads.
type bulkLoad struct {
	*harness.Cluster
	topic      string
	partitions int
	noise      []byte
	producer   *kgo.Client

	sent      int
	acked     atomic.Int64
	committed []uint64 // the transactions whose commit was acknowledged
	aborted   int
}

func newBulkLoad(c *harness.Cluster, topic string, partitions int) *bulkLoad {
	l := &bulkLoad{Cluster: c, topic: topic, partitions: partitions, noise: make([]byte, 16<<20)}
	_, _ = rand.NewChaCha8([32]byte{}).Read(l.noise) // never fails
	l.producer = c.NewClient(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedRecords(300), kgo.UnknownTopicRetries(-1), kgo.ProduceRequestTimeout(20*time.Second))
	return l
}

func (l *bulkLoad) value(n uint64) []byte {
	return l.noise[n*(bulkBytes+1)%uint64(len(l.noise)-bulkBytes):][:bulkBytes]
}

func loadKey(kind byte, n uint64) []byte { return binary.BigEndian.AppendUint64([]byte{kind}, n) }

// write sends so many bytes, and calls meanwhile once a tenth of them is acknowledged.
func (l *bulkLoad) write(size int, meanwhile func()) {
	from, to := l.sent, l.sent+size/bulkBytes
	l.sent = to
	go func() {
		for n := from; n < to; n++ {
			r := &kgo.Record{Topic: l.topic, Partition: int32(n % l.partitions), Key: loadKey(bulkKey, uint64(n)), Value: l.value(uint64(n))}
			l.producer.Produce(l.T.Context(), r, func(_ *kgo.Record, err error) {
				if err == nil {
					l.acked.Add(1)
				}
			})
		}
	}()
	l.awaitAcks(from + (to-from)/10)
	if meanwhile != nil {
		meanwhile()
	}
	l.awaitAcks(to)
}

func (l *bulkLoad) awaitAcks(want int) {
	var last int64
	harness.UntilStill(l.T, "the records are acknowledged", func() (done, moved bool) {
		was := last
		last = l.acked.Load()
		return last >= int64(want), last > was
	})
}

// transact commits and aborts in turn, in all partitions, until stop is called.
func (l *bulkLoad) transact() (stop func()) {
	var stopping atomic.Bool
	var running sync.WaitGroup
	running.Go(func() {
		var client *kgo.Client
		// It ends after a success, so that no transaction stays open.
		for n := uint64(1); l.T.Context().Err() == nil && (!stopping.Load() || client == nil || l.aborted == 0 || l.committed == nil); n++ {
			if client == nil {
				client = l.NewClient(kgo.TransactionalID("load"))
			}
			if l.transaction(client, n) != nil {
				client.Close()
				client = nil
			}
		}
	})
	l.T.Cleanup(running.Wait)
	return func() {
		stopping.Store(true)
		running.Wait()
	}
}

func (l *bulkLoad) transaction(client *kgo.Client, n uint64) error {
	ctx, kind := l.T.Context(), []byte{committedKey, abortedKey}[n%2]
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	var records []*kgo.Record
	for p := range int32(l.partitions) {
		records = append(records, &kgo.Record{Topic: l.topic, Partition: p, Key: loadKey(kind, n)})
	}
	if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return err
	}
	time.Sleep(50 * time.Millisecond) // so that some span objects
	err := client.EndTransaction(ctx, kind == committedKey)
	if err == nil && kind == committedKey {
		l.committed = append(l.committed, n)
	} else if err == nil {
		l.aborted++
	}
	return err
}

// check reads every acknowledged record once and in order, and none that was aborted.
func (l *bulkLoad) check() {
	t := l.T
	t.Helper()
	client := l.NewClient(kgo.ConsumeTopics(l.topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumeResetOffset(kgo.NoResetOffset().At(0)))
	defer client.Close()
	bulk, lastCommitted := make([]int, l.partitions), make([]uint64, l.partitions)
	total := l.sent + l.partitions*len(l.committed)
	for left := total; left > 0; {
		for r := range pollOrFail(t, client).RecordsAll() {
			p, n := int(r.Partition), binary.BigEndian.Uint64(r.Key[1:])
			switch {
			case r.Key[0] == bulkKey && n == uint64(bulk[p]*l.partitions+p) && bytes.Equal(r.Value, l.value(n)):
				bulk[p]++
				left--
			case r.Key[0] == committedKey && n > lastCommitted[p]:
				lastCommitted[p] = n
				if _, acknowledged := slices.BinarySearch(l.committed, n); acknowledged {
					left--
				}
			default:
				t.Fatalf("partition %d has record %c%d at offset %d, after %d bulk records and transaction %d", p, r.Key[0], n, r.Offset, bulk[p], lastCommitted[p])
			}
		}
	}
	totals.Records(total, 0)
}

func pollOrFail(t *testing.T, client *kgo.Client) kgo.Fetches {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), harness.StillMax)
	defer cancel()
	fetches := client.PollFetches(ctx)
	harness.Must(t, fetches.Err())
	return fetches
}

// awaitTier waits until `topic describe` shows each partition as wanted.
func awaitTier(t *testing.T, addr, topic, what string, want func(u tierstore.Usage, end int64) bool) {
	t.Helper()
	var last int64
	harness.UntilStill(t, topic+" "+what, func() (done, moved bool) {
		var described []struct {
			Partitions []struct {
				End  int64
				Tier *tierstore.Usage
			}
		}
		time.Sleep(200 * time.Millisecond)
		if out, _, _ := harness.Call(t, "topic", "describe", topic, "-o", "json", "--bootstrap-server", addr); json.Unmarshal([]byte(out), &described) != nil {
			return false, false
		}
		done, sum := true, int64(0)
		for _, p := range described[0].Partitions {
			if done = done && p.Tier != nil && want(*p.Tier, p.End); p.Tier != nil {
				sum += p.Tier.TieredEnd
			}
		}
		moved, last = sum > last, max(sum, last)
		return done, moved
	})
}

// awaitEvicted waits until all records are in the tier, and the first ones only there.
func (l *bulkLoad) awaitEvicted() {
	l.T.Helper()
	awaitTier(l.T, l.Nodes[1].Kafka, l.topic, "is uploaded", evicted)
}

func evicted(u tierstore.Usage, end int64) bool { return u.TieredEnd == end && u.LocalStart > 0 }

// Package check finds out whether a Kafka broker keeps its promises about
// transactions while things are done to it. Run writes stamped records in
// transactions, some of them aborted, and notes what the broker said of each;
// Read reads the topic, once with everything in it and once as read_committed;
// checker.Judge compares. It knows any broker only by its protocol, so what it says of
// one can be held against what it says of another.
package check

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/load/checker"
	"github.com/sluicehq/sluice/internal/load/loadgen"
)

// Workload says what Run does.
type Workload struct {
	Seeds        []string // of the broker
	Topic        string   // exists and is empty
	Partitions   int32
	Writers      int
	Transactions int // of all writers together
	RecordsMax   int // of a transaction
	// Abort is the share of the transactions that are to be aborted.
	Abort   float64
	Timeout time.Duration // of a transaction
	Seed    uint64
	// Ended is called after every transaction with the number of those that have
	// ended; from many goroutines.
	Ended func(n int)
	// Options are added to those of every client.
	Options []kgo.Opt
}

// options are those of one of the workload's clients.
func (w Workload) options(id string, own ...kgo.Opt) []kgo.Opt {
	return slices.Concat([]kgo.Opt{
		kgo.SeedBrokers(w.Seeds...), kgo.ClientID(id),
		kgo.DefaultProduceTopic(w.Topic), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
	}, own, w.Options)
}

// Run writes the transactions and reads along. It goes on whatever the broker
// does, until every transaction has ended or ctx has.
func Run(ctx context.Context, w Workload) (*checker.History, error) {
	var recorder loadgen.Recorder
	stopWatching := watch(ctx, w)
	var writing sync.WaitGroup
	var left, ended atomic.Int64
	left.Store(int64(w.Transactions))
	errs := make([]error, w.Writers)
	for i := range w.Writers {
		writer := loadgen.TxnWriter{
			Writer: recorder.NewWriter(0), ID: fmt.Sprintf("check-%s-%d", w.Topic, i), Rand: rand.New(rand.NewPCG(w.Seed, uint64(i))),
			Topic: w.Topic, Partitions: w.Partitions, RecordsMax: w.RecordsMax, Abort: w.Abort, Timeout: w.Timeout,
			Options: w.options(fmt.Sprintf("check-%d", i), kgo.RequestRetries(1<<20), kgo.RetryTimeout(w.Timeout)),
		}
		writing.Go(func() {
			defer writer.Close()
			for ctx.Err() == nil && left.Add(-1) >= 0 && errs[i] == nil {
				errs[i] = writer.Write(ctx)
				if n := ended.Add(1); w.Ended != nil {
					w.Ended(int(n))
				}
			}
		})
	}
	writing.Wait()
	h := recorder.Close()
	h.Live = stopWatching()
	return h, errors.Join(append(errs, ctx.Err())...)
}

// watch follows the topic at both isolation levels until stop is called.
func watch(ctx context.Context, w Workload) (stop func() []checker.Violation) {
	ctx, cancel := context.WithCancel(ctx)
	var reading sync.WaitGroup
	var all, committed []checker.Violation
	reading.Go(func() { all = follow(ctx, w, kgo.ReadUncommitted()) })
	reading.Go(func() { committed = follow(ctx, w, kgo.ReadCommitted()) })
	return func() []checker.Violation {
		cancel()
		reading.Wait()
		return append(all, committed...)
	}
}

// follow reads the topic while it is written, and notes what goes back: the
// offsets of a partition, its high watermark, its last stable offset.
func follow(ctx context.Context, w Workload, level kgo.IsolationLevel) (found []checker.Violation) {
	from := map[int32]kgo.Offset{}
	for p := range w.Partitions {
		from[p] = kgo.NewOffset().At(0)
	}
	client, err := kgo.NewClient(w.options("check-reader", kgo.FetchIsolationLevel(level),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{w.Topic: from}), kgo.FetchMaxWait(500*time.Millisecond))...)
	if err != nil {
		return []checker.Violation{{Rule: "C6", What: fmt.Sprintf("the reader did not start: %v", err)}}
	}
	defer client.Close()
	type marks struct{ next, high, stable int64 }
	last := make([]marks, w.Partitions)
	back := func(p int32, what string, from, to int64) {
		if len(found) < checker.ExamplesMax {
			found = append(found, checker.Violation{Rule: "C6", What: fmt.Sprintf("partition %d: %s went back from %d to %d", p, what, from, to)})
		}
	}
	_ = loadgen.Consume(ctx, client, nil, func(fetches kgo.Fetches) error { // until ctx ends
		fetches.EachPartition(func(f kgo.FetchTopicPartition) {
			if f.Err != nil { // of the whole client, too
				return
			}
			m := &last[f.Partition]
			for _, r := range f.Records {
				if r.Offset < m.next {
					back(f.Partition, "what a reader gets", m.next-1, r.Offset)
				}
				m.next = max(m.next, r.Offset+1)
			}
			if f.HighWatermark < m.high {
				back(f.Partition, "the high watermark", m.high, f.HighWatermark)
			}
			if f.LastStableOffset < m.stable {
				back(f.Partition, "the last stable offset", m.stable, f.LastStableOffset)
			}
			m.high, m.stable = max(m.high, f.HighWatermark), max(m.stable, f.LastStableOffset)
		})
		return nil
	})
	return found
}

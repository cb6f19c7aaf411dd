package partition_test

import (
	"fmt"
	"runtime/metrics"
	"strings"
	"sync"
	"testing"

	"github.com/sluicehq/sluice/actors/partition"
)

// BenchmarkBatchCost counts what a batch of 2 kB costs all nodes together, their stores
// included, when each request has one batch for each of many partitions.
func BenchmarkBatchCost(b *testing.B) {
	for _, replicas := range []int{1, 3} {
		b.Run(fmt.Sprint("replicas=", replicas), func(b *testing.B) {
			c := newCluster(b, replicas)
			leaders := c.startWithoutTicks(250)
			var acks sync.WaitGroup
			request := make([]partition.Append, len(leaders))
			for i := range request {
				request[i] = partition.Append{Batch: batch(strings.Repeat("x", 2000)), LeaderEpoch: -1, MarkerCoordinatorEpoch: -1, Done: func(a partition.Appended) {
					if a.Err != nil {
						b.Error(a.Err)
					}
					acks.Done()
				}}
			}
			before := c.costs()
			for b.Loop() {
				acks.Add(len(leaders))
				for i, leader := range leaders {
					leader.Append(request[i])
				}
				acks.Wait()
			}
			for unit, n := range c.costs() {
				b.ReportMetric(float64(n-before[unit])/float64(b.N*len(leaders)), unit+"/batch")
			}
		})
	}
}

// startWithoutTicks returns the leaders of n new partitions. It stops the nodes' ticks, whose
// number would depend on the machine's speed.
func (c *cluster) startWithoutTicks(n int) []partition.Ref {
	for _, m := range c.nodes {
		close(m.stop)
		m.stop = nil
		m.ticking.Wait()
	}
	leaders := make([]partition.Ref, n)
	for i := range leaders {
		id := partition.ID{Topic: "bench", Index: int32(i)}
		c.start(id, c.nodes)
		first := c.nodes[0]
		leaders[i], _ = first.replica(id)
		c.until("a leader", func() bool {
			first.exchange.Tick()
			return leaders[i].Leading()
		})
	}
	return leaders
}

// costs are running totals, by unit.
func (c *cluster) costs() map[string]int64 {
	samples := []metrics.Sample{{Name: "/gc/heap/allocs:objects"}, {Name: "/gc/heap/tiny/allocs:objects"}, {Name: "/sched/goroutines-created:goroutines"}}
	metrics.Read(samples)
	sums := map[string]int64{
		"allocs":     int64(samples[0].Value.Uint64() + samples[1].Value.Uint64()),
		"goroutines": int64(samples[2].Value.Uint64()),
	}
	for _, m := range c.nodes {
		sent := m.exchange.Figures()
		sums["raft-msgs"] += sent.Messages
		sums["frames"] += sent.Frames
		for _, p := range m.tree.Parts("") {
			sums["actor-msgs"] += p.Messages
		}
	}
	return sums
}

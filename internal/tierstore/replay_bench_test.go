//go:build long

package tierstore_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

var (
	slowClient = fetchSettings{work: 1500 * time.Millisecond}
	fastClient = fetchSettings{work: time.Millisecond}

	// 8 MB in the blocks of earlier releases, and in today's.
	largeBlocks = Shape{Objects: 1, Batches: 80, ValueBytes: 100_000}
	smallBlocks = Shape{Objects: 1, Batches: 80, ValueBytes: 100_000, BlockBytes: 1<<20 - 4<<10}
)

// replayCase is a replay of all partitions from start to end.
type replayCase struct {
	name       string
	partitions int
	shape      Shape
	client     fetchSettings
	consumers  int // 0: one
	// independent consumers each read all partitions, and start seven seconds apart. Others share them.
	independent bool
	diskFull    bool
	merged      bool
	// These are upper bounds in simulated time: for all, and between two fetches that serve a partition.
	within, wait time.Duration
}

func (c replayCase) node(t testing.TB) *replayNode {
	n := newReplayNode(t, c.partitions, c.shape)
	n.disk.full.Store(c.diskFull)
	if c.merged {
		n.merge()
	}
	return n
}

func (c replayCase) replay(n *replayNode) (longestWait time.Duration) {
	waits := make([]time.Duration, max(c.consumers, 1))
	task.Parallel(waits, func(i int, _ time.Duration) {
		logs := n.logs
		if share := len(logs) / len(waits); c.independent {
			time.Sleep(time.Duration(i) * 7 * time.Second)
		} else {
			logs = logs[i*share:][:share]
		}
		consumer := n.consumer(c.client, logs...)
		consumer.run()
		waits[i] = consumer.longestWait
	})
	return slices.Max(waits)
}

func (c replayCase) check(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, began := c.node(t), time.Now()
		wait := c.replay(n)
		took, counts := time.Since(began), n.store.TakeCounts()
		t.Logf("%.2f times %d MB in %v; longest wait %v; %d GETs, %d at once; %d MB of disk",
			n.amplification(), n.read.Load()/1e6, took, wait, counts.Gets, counts.MaxInFlight, n.disk.peak.Load()/1e6)
		if n.amplification() > 1.2 || took > c.within || wait > c.wait {
			t.Errorf("want at most 1.2 times, in %v, and waits of %v", c.within, c.wait)
		}
	})
}

const second = time.Second

var benchmarkCases = []replayCase{
	{name: "30 partitions", partitions: 30, shape: largeBlocks, client: slowClient, within: 30 * second, wait: 10 * second},
	{name: "group", partitions: 300, consumers: 10, shape: largeBlocks, client: slowClient, within: 60 * second, wait: 20 * second},
	{name: "group, small blocks", partitions: 300, consumers: 10, shape: smallBlocks, client: slowClient, within: 60 * second, wait: 20 * second},
	{name: "group, fast", partitions: 300, consumers: 10, shape: largeBlocks, client: fastClient, within: 10 * second, wait: 5 * second},
	{name: "group, disk full", partitions: 300, consumers: 10, shape: largeBlocks, client: slowClient, diskFull: true, within: 900 * second, wait: 450 * second},
	{name: "independent", partitions: 300, consumers: 10, independent: true, shape: largeBlocks, client: slowClient, within: 240 * second, wait: 60 * second},
	{name: "one fast reader", partitions: 1, shape: Shape{Objects: 33, Batches: 300, ValueBytes: 100_000}, client: fastClient, within: 4 * second, wait: second},
	{name: "one fast reader, small blocks", partitions: 1, shape: Shape{Objects: 33, Batches: 300, ValueBytes: 100_000, BlockBytes: smallBlocks.BlockBytes}, client: fastClient, within: 4 * second, wait: second},
	{name: "quiet year", partitions: 1, shape: QuietYear, client: fastClient, within: time.Minute, wait: second},
	{name: "quiet year, merged", partitions: 1, shape: QuietYear, merged: true, client: fastClient, within: 3 * second, wait: second},
	{name: "300 quiet partitions", partitions: 300, consumers: 10, shape: Shape{Objects: 600, Batches: 1, ValueBytes: 1000}, client: slowClient, within: 150 * second, wait: 10 * second},
}

// TestReplayAtScale has the cases of BenchmarkReplay in simulated time, where CPU and disk take none.
func TestReplayAtScale(t *testing.T) {
	tier.Full(t)
	for _, c := range benchmarkCases {
		t.Run(c.name, c.check)
	}
}

func BenchmarkReplay(b *testing.B) {
	for _, c := range benchmarkCases {
		if c.merged || c.diskFull { // in real time, they wait for ten minutes
			continue
		}
		b.Run(c.name, func(b *testing.B) {
			for range b.N {
				b.StopTimer()
				n := c.node(b)
				b.StartTimer()
				c.replay(n)
				b.SetBytes(n.read.Load())
				b.ReportMetric(n.amplification(), "downloaded/read")
			}
		})
	}
}

//go:build long

package tierstore_test

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence/record"
)

// smallCacheBytes is what the cache gets of --memory-budget 256MiB.
const smallCacheBytes = 32 << 20

// scratchDisk is a tierstore.ScratchSpace.
type scratchDisk struct {
	used, peak atomic.Int64
	full       atomic.Bool
}

func (d *scratchDisk) Fits(int64) error {
	if d.full.Load() {
		return errors.New("the disk is full")
	}
	return nil
}

func (d *scratchDisk) Take(bytes int64) error {
	err := d.Fits(bytes)
	if err == nil {
		d.peak.Store(max(d.peak.Load(), d.used.Add(bytes)))
	}
	return err
}

func (d *scratchDisk) Release() { d.used.Store(0) }

// replayNode serves synthetic partitions from a store with latency.
type replayNode struct {
	t     testing.TB
	store *Store
	tier  *tierstore.Tier
	disk  scratchDisk
	logs  []*Log
	read  atomic.Int64 // bytes, by all consumers
}

func newReplayNode(t testing.TB, partitions int, shape Shape) *replayNode {
	n := &replayNode{t: t, store: &Store{Latency: Latency}}
	for range partitions {
		n.add(shape)
	}
	options := tierstore.Options{Store: n.store, Log: slog.New(slog.DiscardHandler), CacheBytes: smallCacheBytes}
	options.Spill = tierstore.SpillOptions{Dir: t.TempDir(), Space: &n.disk}
	n.tier = tierstore.New(options)
	n.tier.Configure(tierstore.Settings{Incarnations: []tierstore.Incarnation{{ID: Incarnation, Owned: true}}})
	t.Cleanup(func() {
		n.tier.Close()
		backoff.Sleep(context.Background(), Latency) // for the lookups in the background to fail
	})
	return n
}

func (n *replayNode) add(shape Shape) *Log {
	log := n.store.Seed(tierstore.Partition{Index: int32(len(n.logs))}, shape)
	n.logs = append(n.logs, log)
	return log
}

func (n *replayNode) reader(log *Log, waker tierstore.Waker) tierstore.Reader {
	return n.tier.Reader(n.t.Context(), log.Partition, log.Head(), waker)
}

// merge merges all partitions and deletes the sources, as another node.
func (n *replayNode) merge() {
	n.store.SetLatency(0)
	ctx, leader := n.t.Context(), n.store.Tier(smallCacheBytes)
	defer leader.Close()
	for _, log := range n.logs {
		w, err := leader.Writer(ctx, log.Partition, log)
		lock := func(step func(*tierstore.Writer) error) error { return step(w) }
		var merger tierstore.Merger
		for more := true; more && err == nil; {
			more, err = merger.Step(lock, tierstore.MergeLimitsFor(tierstore.MaxObjectBytes, -1, -1))
			err = errors.Join(err, leader.FlushDeletes(ctx))
		}
		if err != nil {
			n.t.Fatal(err)
		}
	}
	n.store.SetLatency(Latency)
	n.store.TakeCounts()
}

// amplification is the bytes downloaded for each that was read.
func (n *replayNode) amplification() float64 {
	return float64(n.tier.DownloadedBytes.Load()) / float64(n.read.Load())
}

// fetchSettings describe a client. Zero sizes are the defaults of Java's consumer.
type fetchSettings struct {
	partitionBytes, fetchBytes int
	work                       time.Duration // after each fetch with records
	fixedOrder                 bool          // served partitions do not move to the end
}

type assignment struct {
	log      *Log
	next     record.Offset
	servedAt time.Time
}

// simulatedConsumer calls a Reader as a fetch with read_committed does, and checks the offsets that it gets.
type simulatedConsumer struct {
	fetchSettings
	node     *replayNode
	assigned []*assignment
	woken    chan struct{}
	buf      []byte
	// longestWait is the most that a partition went without records.
	longestWait time.Duration
}

func (n *replayNode) consumer(settings fetchSettings, logs ...*Log) *simulatedConsumer {
	c := &simulatedConsumer{fetchSettings: settings, node: n, woken: make(chan struct{}, 1)}
	for _, log := range logs {
		c.assigned = append(c.assigned, &assignment{log: log, servedAt: time.Now()})
	}
	return c
}

func (c *simulatedConsumer) Wake() { task.Notify(c.woken) }

// run fetches to the end, and returns how long that took.
func (c *simulatedConsumer) run() time.Duration {
	began := time.Now()
	for len(c.assigned) > 0 && !c.node.t.Failed() {
		c.fetch()
	}
	return time.Since(began)
}

// fetch has no time limit, so a lost wake-up is a deadlock.
func (c *simulatedConsumer) fetch() {
	for !c.anyReady() {
		<-c.woken
	}
	maxBytes, total := cmp.Or(c.fetchBytes, 50<<20), 0
	var front, back []*assignment
	for _, a := range c.assigned {
		bytes := c.read(a, min(cmp.Or(c.partitionBytes, 1<<20), maxBytes-total), total == 0)
		total += bytes
		switch {
		case a.next == a.log.Head().End:
		case bytes == 0 || c.fixedOrder:
			front = append(front, a)
		default:
			back = append(back, a)
		}
	}
	c.assigned = slices.Concat(front, back)
	c.node.read.Add(int64(total))
	if held := c.node.tier.CachedBytes(); held > smallCacheBytes {
		c.node.t.Errorf("the cache holds %d bytes; its limit is %d", held, smallCacheBytes)
	}
	if total > 0 {
		backoff.Sleep(c.node.t.Context(), c.work) // simulated time, except in benchmarks
	}
}

func (c *simulatedConsumer) anyReady() (ready bool) {
	for _, a := range c.assigned {
		ready = c.node.reader(a.log, c).Ready(a.next) || ready
	}
	return ready
}

// read discards a batch above the limit, unless it is the first of the fetch.
func (c *simulatedConsumer) read(a *assignment, limit int, first bool) int {
	if limit <= 0 {
		return 0
	}
	r, next := c.node.reader(a.log, c), a.next
	var err error
	c.buf, err = r.Read(next, a.log.Head().End, limit, c.buf[:0])
	for rest := c.buf; len(rest) > 0 && err == nil; next++ {
		var b record.Batch
		if b, rest, err = record.Split(rest); err == nil && b.BaseOffset() != next {
			c.node.t.Errorf("read offset %d, want %d", b.BaseOffset(), next)
		}
	}
	if err == nil {
		_, err = r.Aborted(a.next, next)
	}
	if err != nil && !errors.Is(err, tierstore.ErrPending) {
		c.node.t.Errorf("read at %d: %v", a.next, err)
	}
	if err != nil || len(c.buf) > limit && !first {
		return 0
	}
	c.longestWait = max(c.longestWait, time.Since(a.servedAt))
	a.next, a.servedAt = next, time.Now()
	return len(c.buf)
}

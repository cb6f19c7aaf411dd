//go:build long

package tierstore_test

import (
	"bytes"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestAReleasedHistoryIsContinuedAndReadWhole(t *testing.T) {
	store := new(Store)
	log := store.Seed(tierstore.Partition{}, Shape{Objects: 300, Batches: 3, ValueBytes: 100, BlockBytes: 400})
	node, end := store.Tier(8<<20), log.Produce(2)
	w, err := node.Writer(t.Context(), log.Partition, log)
	if err == nil {
		err = w.Upload(end, 1<<20, nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	for offset := range end {
		got, err := node.Reader(t.Context(), log.Partition, log.Head(), nil).Read(offset, end, 1, nil)
		if err != nil || !bytes.Equal(got, log.Batch(offset)) {
			t.Fatalf("read at %d: %d bytes, %v; want its batch", offset, len(got), err)
		}
	}
}

func TestAReplayDownloadsEachByteOnceAndServesEveryPartition(t *testing.T) {
	tier.Long(t)
	largeBatches := Shape{Objects: 1, Batches: 5, ValueBytes: 900_000, BlockBytes: smallBlocks.BlockBytes}
	for _, c := range []replayCase{
		{name: "slow", shape: largeBlocks, client: slowClient, within: 30 * second, wait: 5 * second},
		{name: "very slow", shape: largeBlocks, client: fetchSettings{work: time.Minute}, within: 15 * time.Minute, wait: 3 * time.Minute},
		{name: "small fetches", shape: largeBlocks, client: fetchSettings{fetchBytes: 1 << 20, partitionBytes: 250_000, work: second}, within: 200 * second, wait: 10 * second},
		{name: "batches above the limit", shape: largeBatches, client: fetchSettings{partitionBytes: 1000, work: second}, within: 90 * second, wait: 20 * second},
		{name: "disk full", shape: largeBlocks, client: fetchSettings{work: second, fixedOrder: true}, diskFull: true, within: 40 * second, wait: 15 * second},
	} {
		c.partitions = 15
		t.Run(c.name, c.check)
	}
}

// startReplay leaves a consumer in the middle of more blocks than fit in memory.
func startReplay(t *testing.T) (*replayNode, *simulatedConsumer) {
	n := newReplayNode(t, 12, largeBlocks)
	c := n.consumer(slowClient, n.logs...)
	c.fetch()
	c.fetch()
	if n.disk.used.Load() == 0 {
		t.Fatal("nothing was spilled")
	}
	return n, c
}

func TestAPausedConsumerKeepsItsBlocksAndDelaysNobody(t *testing.T) {
	tier.Medium(t)
	synctest.Test(t, func(t *testing.T) {
		n, paused := startReplay(t)
		other := n.add(Shape{Objects: 4, Batches: 250, ValueBytes: 100_000})
		if took := n.consumer(fastClient, other).run(); took > 700*time.Millisecond {
			t.Errorf("another reader took %v for 100 MB", took)
		}
		time.Sleep(4 * time.Minute)
		if paused.run(); n.amplification() > 1.01 {
			t.Errorf("downloaded %.2f times what was read", n.amplification())
		}
	})
}

func TestAConsumerThatGoesAwayLeavesNothingBehind(t *testing.T) {
	tier.Medium(t)
	synctest.Test(t, func(t *testing.T) {
		n := newReplayNode(t, 300, largeBlocks)
		n.consumer(slowClient, n.logs...).fetch()
		time.Sleep(6 * time.Minute)
		if bytes := n.tier.DownloadedBytes.Load(); bytes > 200e6 {
			t.Errorf("one fetch downloaded %d MB", bytes/1e6)
		}
		if memory, disk := n.tier.CachedBytes(), n.disk.used.Load(); memory > 1<<20 || disk > 0 {
			t.Errorf("the cache still has %d bytes in memory and %d on disk", memory, disk)
		}
	})
}

func TestRecordsGetTheDiskBackAndTheReplayGoesOn(t *testing.T) {
	tier.Medium(t)
	synctest.Test(t, func(t *testing.T) {
		n, c := startReplay(t)
		n.disk.full.Store(true)
		if time.Sleep(time.Second / 2); n.disk.used.Load() > 0 {
			t.Errorf("the cache keeps %d bytes of a full disk", n.disk.used.Load())
		}
		c.run()
	})
}

func TestAReplayFollowsAMergeByTheNewHead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newReplayNode(t, 1, Shape{Objects: 250, Batches: 1, ValueBytes: 100}) // no page: a missing one is always searched for
		c := n.consumer(fastClient, n.logs...)
		for c.assigned[0].next < 20 {
			c.fetch()
		}
		time.Sleep(time.Second)
		n.store.SetLatency(time.Minute) // so that read-ahead is in flight until its objects are deleted
		c.fetch()
		time.Sleep(time.Second)
		n.merge()
		time.Sleep(time.Minute)
		c.run()
		if counts, misses := n.store.TakeCounts(), n.tier.Errors.Load(); counts.Lists > 0 || misses == 0 {
			t.Errorf("%d listings after %d requests for deleted objects; want none after some", counts.Lists, misses)
		}
	})
}

func TestSmallObjectsTakeOneRequestEachAndFewRoundTrips(t *testing.T) {
	tier.Medium(t)
	const objects, pages = 2560, 10
	for name, c := range map[string]struct {
		gets, roundTrips int
		do               func(*replayNode, *Log) error
	}{
		"consumer": {1 + pages + objects, 30, func(n *replayNode, log *Log) error {
			n.consumer(fastClient, log).run()
			return nil
		}},
		"lookup by time": {3, 4, lookUpOffset2000},
		"scrub":          {1 + pages + objects, objects / 14, scrubAll},
		"restore":        {1 + pages + objects, objects / 14, restoreAll},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, began := newReplayNode(t, 1, Shape{Objects: objects, Batches: 1, ValueBytes: 100}), time.Now()
				err := c.do(n, n.logs[0])
				gets, roundTrips := n.store.TakeCounts().Gets, int(time.Since(began)/Latency)
				if err != nil || gets > c.gets || roundTrips > c.roundTrips {
					t.Errorf("%d GETs in %d round trips, %v; want at most %d in %d", gets, roundTrips, err, c.gets, c.roundTrips)
				}
			})
		})
	}
}

func lookUpOffset2000(n *replayNode, log *Log) error {
	var found record.Offset
	err := n.reader(log, nil).Since(log.Time(2000), log.Head().End, func(b record.Batch) bool {
		found = b.BaseOffset()
		return false
	})
	if found != 2000 {
		n.t.Errorf("found offset %d", found)
	}
	return err
}

func scrubAll(n *replayNode, log *Log) (err error) {
	for covered := (tierstore.Span{}); covered.End < log.Head().End && err == nil; {
		covered, err = n.reader(log, nil).Scrub(covered.End, log.Head().End)
	}
	if bytes := n.tier.DownloadedBytes.Load(); bytes < log.Head().Bytes {
		n.t.Errorf("scrubbed %d of %d bytes", bytes, log.Head().Bytes)
	}
	return err
}

func restoreAll(n *replayNode, log *Log) error {
	found, err := n.tier.Find(n.t.Context(), log.Partition, []tierstore.IncarnationID{Incarnation})
	if err != nil {
		return err
	}
	var next record.Offset
	_, err = found.Replay(n.t.Context(), 0, found.End, func(list []record.Batch) error {
		for _, b := range list {
			if !bytes.Equal(b, log.Batch(next)) {
				return fmt.Errorf("got offset %d, want %d", b.BaseOffset(), next)
			}
			next++
		}
		return nil
	})
	if next != log.Head().End {
		n.t.Errorf("restored up to offset %d", next)
	}
	return err
}

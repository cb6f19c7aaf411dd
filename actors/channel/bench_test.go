package channel_test

import (
	"bytes"
	"context"
	"testing"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/internal/channeltest"
	"github.com/sluicehq/sluice/internal/ask"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// One batch of 1000 lines of 207 bytes on its whole way: reserve, (write,)
// stored, take, commit.
func BenchmarkABatchThroughAMemoryChannel(b *testing.B) { through(b, memory) }
func BenchmarkABatchThroughAFileChannel(b *testing.B)   { through(b, file) }

func through(b *testing.B, kind func(*channeltest.Node, string, int) *channel.Spec) {
	n := channeltest.Open(b, b.TempDir())
	b.Cleanup(n.Close) // it takes seconds, which are not the batch's
	c := n.Spawn(kind(n, "c1", 1_000_000))
	line := bytes.Repeat([]byte("x"), 207)
	putter, taker := ask.NewAsker(n.System), c.Taker("k1")
	defer putter.Close()
	defer taker.Close()
	stored := make(chan error, 1)
	done := func(err error) { stored <- err }
	shares := make([]channel.Share, 1)
	key := persistence.KV{Key: persistence.CheckpointKey("a1", "r1", "c1", "p/s"), Value: []byte{1}}
	leases := make([]uint64, 1)
	b.SetBytes(207 * 1000)
	b.ReportAllocs()
	b.ResetTimer()
	for range b.N {
		slab := record.NewSlab(256 << 10)
		for range 1000 {
			slab.Append(line)
		}
		shares[0] = channel.Share{To: c, Batch: slab, Checkpoint: key}
		if err := channel.Put(context.Background(), putter, n.Store, shares, 0, done); err != nil {
			b.Fatal(err)
		}
		if err := <-stored; err != nil {
			b.Fatal(err)
		}
		l, err := taker.Take(1000)
		for ; l == nil && err == nil; l, err = taker.Take(1000) {
		}
		if err != nil {
			b.Fatal(err)
		}
		l.Release()
		leases[0] = l.ID
		if err := c.Commit(context.Background(), putter, &channel.Commit{Life: l.Life, Leases: leases}); err != nil {
			b.Fatal(err)
		}
	}
}

// The same as it is under load: a source has up to 16 batches on their way to the
// disk, the sink commits what it has delivered together. What Badger allocates
// for a transaction is shared by all that is in it.
func BenchmarkABatchThroughABusyFileChannel(b *testing.B) {
	const flight = 16
	n := channeltest.Open(b, b.TempDir())
	b.Cleanup(n.Close) // it takes seconds, which are not the batch's
	c := n.Spawn(file(n, "c1", 1_000_000))
	line := bytes.Repeat([]byte("x"), 207)
	putter, committer, taker := ask.NewAsker(n.System), ask.NewAsker(n.System), c.Taker("k1")
	defer putter.Close()
	defer committer.Close()
	defer taker.Close()
	window := make(chan struct{}, flight)
	done := func(err error) {
		if err != nil {
			b.Error(err)
		}
		<-window
	}
	shares := make([]channel.Share, 1)
	key := persistence.KV{Key: persistence.CheckpointKey("a1", "r1", "c1", "p/s"), Value: []byte{1}}
	b.SetBytes(207 * 1000)
	b.ReportAllocs()
	b.ResetTimer()
	go func() {
		for range b.N {
			slab := record.NewSlab(256 << 10)
			for range 1000 {
				slab.Append(line)
			}
			shares[0] = channel.Share{To: c, Batch: slab, Checkpoint: key}
			window <- struct{}{}
			if err := channel.Put(context.Background(), putter, n.Store, shares, 0, done); err != nil {
				b.Error(err)
				return
			}
		}
	}()
	leases, life := make([]uint64, 0, flight), uint64(0)
	for taken := 0; taken < b.N; {
		l, err := taker.Take(1000)
		if err != nil {
			b.Fatal(err)
		}
		if l != nil {
			taken++
			life = l.Life
			l.Release()
			leases = append(leases, l.ID)
		}
		if len(leases) == 0 {
			if err := taker.Await(context.Background()); err != nil {
				b.Fatal(err)
			}
		}
		if len(leases) == flight || len(leases) > 0 && (l == nil || taken == b.N) {
			if err := c.Commit(context.Background(), committer, &channel.Commit{Life: life, Leases: leases}); err != nil {
				b.Fatal(err)
			}
			leases = leases[:0]
		}
	}
}

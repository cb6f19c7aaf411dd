package channel_test

import (
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/internal/channeltest"
	"github.com/sluicehq/sluice/internal/ask"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
)

func memory(_ *channeltest.Node, name string, capacity int) *channel.Spec {
	return &channel.Spec{Agent: "a1", Name: name, Capacity: capacity}
}

func file(n *channeltest.Node, name string, capacity int) *channel.Spec {
	return &channel.Spec{Agent: "a1", Name: name, Capacity: capacity, Log: n.OpenLog(name, persistence.Always)}
}

func TestTheMemoryChannelKeepsItsPromises(t *testing.T) {
	channeltest.Run(t, channeltest.Subject{Spec: memory})
}

func TestTheFileChannelKeepsItsPromises(t *testing.T) {
	channeltest.Run(t, channeltest.Subject{Spec: file, Durable: true})
}

// What does not fit the window is read from the log when its turn comes.
func TestTheFileChannelKeepsItsPromisesWithoutMemory(t *testing.T) {
	tier.Long(t)
	channeltest.Run(t, channeltest.Subject{Durable: true, Spec: func(n *channeltest.Node, name string, capacity int) *channel.Spec {
		spec := file(n, name, capacity)
		spec.Window = 1
		return spec
	}})
}

// An agent that fails takes its channels with it and spawns them anew. What was
// on its way to the disk then settles its batches all the same: their source
// reads on only when they are.
func TestWhatIsWrittenCountsThoughItsChannelIsGone(t *testing.T) {
	tier.Medium(t)
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		n := channeltest.Open(t, dir)
		defer n.Close()
		spec := memory(n, "c1", 1000)
		spec.Store = n.Store
		var settled atomic.Int64
		for round := range 30 {
			c, err := channel.Spawn(n.Root(), n.Tree, spec)
			if err != nil {
				t.Fatal(err)
			}
			k := n.Sink("k1", c)
			key := persistence.KV{Key: persistence.CheckpointKey("a1", "r1", "c1", "p/s"), Value: []byte{byte(round)}}
			mark := channel.Mark{Settled: func(uint64) { settled.Add(1) }, Key: key}
			share := channel.Share{To: c, Batch: channeltest.Batch("x"), Mark: mark}
			if err := n.PutShares(t.Context(), []channel.Share{share}, 0); err != nil {
				t.Fatal(err)
			}
			n.Store.Submit(&persistence.Write{ // so that the disk has something to do
				Sets: []persistence.KV{{Key: persistence.ChannelKey("a1", "c2", "x"), Value: make([]byte, 400<<10)}},
				Done: func(error) {},
			})
			for left := n.Inspect(c).Held; left > 0; left-- {
				l, _ := k.Take(1)
				a := ask.NewAsker(n.System)
				defer a.Close()
				c.BeginCommit(a, &channel.Commit{Life: l.Life, Leases: []uint64{l.ID}})
			}
			if round%2 == 0 {
				n.Inspect(c) // the commits have come, and are perhaps written
			}
			k.Close()
			n.Stop(c.PID())
			synctest.Wait() // until all of it is on the disk, and nobody was there to hear it
		}
		c := n.Spawn(spec)
		k := n.Sink("k1", c)
		defer k.Close()
		k.TakeAll(int(n.Inspect(c).Held), 10)
		synctest.Wait()
		if got := settled.Load(); got != 30 {
			t.Errorf("%d of 30 batches are settled", got)
		}
	})
}

// What follows upon a commit that no write can hold must not settle its records.
func TestWhatTheStoreRefusesToSettleComesAgain(t *testing.T) {
	t.Run("file", func(t *testing.T) { refusesToSettle(t, file) })
	t.Run("memory", func(t *testing.T) { refusesToSettle(t, memory) })
}

func refusesToSettle(t *testing.T, kind func(*channeltest.Node, string, int) *channel.Spec) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		n := channeltest.Open(t, dir)
		defer n.Close()
		c := n.Spawn(kind(n, "c1", 1000))
		if err := n.Put(t.Context(), channeltest.Numbered(0, 20), 0, c); err != nil {
			t.Fatal(err)
		}
		var tooMuch []persistence.KV
		for i := range 20 {
			tooMuch = append(tooMuch, persistence.KV{Key: persistence.SinkKey("a1", "k1", string(rune('a'+i))), Value: make([]byte, 60<<10)})
		}
		k := n.Sink("k1", c)
		defer k.Close()
		one, _ := k.Take(10)
		two, _ := k.Take(10)
		first, second := ask.NewAsker(n.System), ask.NewAsker(n.System)
		defer first.Close()
		defer second.Close()
		c.BeginCommit(first, &channel.Commit{Life: one.Life, Leases: []uint64{one.ID}, State: tooMuch})
		c.BeginCommit(second, &channel.Commit{Life: two.Life, Leases: []uint64{two.ID}, State: tooMuch[:1]})
		if err := c.AwaitCommit(t.Context(), first); !errors.Is(err, persistence.ErrTooLarge) {
			t.Errorf("a commit that no write can hold: %v, want %v", err, persistence.ErrTooLarge)
		}
		if err := c.AwaitCommit(t.Context(), second); !errors.Is(err, channel.ErrStale) {
			t.Errorf("the commit behind it: %v, want %v", err, channel.ErrStale)
		}
		k.Taker.Abandon()
		if got := k.TakeAll(20, 20); !slices.Equal(got, channeltest.Numbered(0, 20)) {
			t.Errorf("offered again: %v", got)
		}
	})
}

// Two sources may list the same channels in another order.
func TestPutsIntoTheSameChannelsNeverWaitForEachOther(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		n := channeltest.Open(t, dir)
		defer n.Close()
		c1, c2 := n.Spawn(memory(n, "c1", 10)), n.Spawn(memory(n, "c2", 10))
		if err := n.Put(t.Context(), channeltest.Numbered(0, 10), 0, c1, c2); err != nil {
			t.Fatal(err)
		}
		for _, order := range [][]channel.Ref{{c1, c2}, {c2, c1}} {
			go func() {
				if err := n.Put(t.Context(), channeltest.Numbered(10, 6), 0, order...); err != nil {
					t.Error(err)
				}
			}()
			synctest.Wait() // until it wants room
		}
		k1, k2 := n.Sink("k1", c1), n.Sink("k2", c2)
		defer k1.Close()
		defer k2.Close()
		for _, size := range []int{10, 6, 6} {
			k1.TakeAll(size, size)
			synctest.Wait()
			k2.TakeAll(size, size)
			synctest.Wait()
		}
	})
}

// A spillablememory channel is a log under the lazy policy.
func TestTheSpillableMemoryChannelKeepsItsPromises(t *testing.T) {
	tier.Slow(t)
	channeltest.Run(t, channeltest.Subject{Durable: true, Spec: func(n *channeltest.Node, name string, capacity int) *channel.Spec {
		return &channel.Spec{Agent: "a1", Name: name, Capacity: capacity, Log: n.OpenLog(name, persistence.Interval(time.Second))}
	}})
}

func TestASinkGetsTheEventsBeforeADamagedBatch(t *testing.T) {
	tier.Medium(t)
	n := channeltest.Open(t, t.TempDir())
	defer n.Close()
	spec := file(n, "c1", 100)
	spec.Window = 1
	c := n.Spawn(spec)
	for i := range 4 {
		if err := n.Put(t.Context(), channeltest.Numbered(2*i, 2), 0, c); err != nil {
			t.Fatal(err)
		}
	}
	if err := spec.Log.Corrupt(4); err != nil {
		t.Fatal(err)
	}
	k := n.Sink("k1", c)
	if _, got := k.Take(100); !slices.Equal(got, channeltest.Numbered(0, 4)) {
		t.Errorf("took %q, want the first four events", got)
	}
	if _, err := k.Taker.Take(100); !errors.As(err, new(*persistence.ErrDamaged)) {
		t.Errorf("the next take: %v, want the damage", err)
	}
}

package linkmem

import (
	"context"
	"encoding/binary"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/internal/membudget"
	"github.com/sluicehq/sluice/internal/task"
)

func TestManyLoopsStayWithinThePool(t *testing.T) {
	const limit, loops = 8 << 20, 90
	for _, batch := range []int{1 << 10, 1 << 20} {
		synctest.Test(t, func(t *testing.T) {
			pool := membudget.NewPool(limit)
			budget := New(pool)
			var running task.Group
			for range loops {
				buffer := budget.Open()
				running.Start(func() {
					defer buffer.Close()
					for range 5 {
						time.Sleep(time.Millisecond)
						if err := buffer.Reserve(t.Context()); err != nil {
							t.Error(err)
						}
						size := max(int(buffer.Limit(4<<20)), batch)
						buffer.Hold(size, size)
						if used := pool.Stats().Used; used > limit+limit/2 {
							t.Errorf("batches of %d bytes: %d bytes are held of a pool of %d", batch, used, limit)
						}
						time.Sleep(time.Millisecond)
						buffer.Release()
					}
				})
			}
			running.Wait()
			if used := pool.Stats().Used; used != 0 {
				t.Errorf("closed buffers hold %d bytes", used)
			}
		})
	}
}

func TestAStalledBufferHoldsUpOnlyOversizedFetches(t *testing.T) {
	budget := New(membudget.NewPool(1 << 20))
	stalled, small, large := budget.Open(), budget.Open(), budget.Open()
	small.Hold(1000, 1000)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if stalled.Reserve(ended) != nil || small.Reserve(ended) != nil {
		t.Fatal("the first oversized fetch, or one within its share, had to wait")
	}
	if large.Reserve(ended) == nil {
		t.Fatal("two fetches overdraw the pool")
	}
	stalled.Release()
	if err := large.Reserve(ended); err != nil {
		t.Fatalf("after the release: %v", err)
	}
}

func TestFetchesShrinkByWhatDecodingAdds(t *testing.T) {
	buffer := New(membudget.NewPool(2 << 20)).Open()
	buffer.Hold(1000, 64_000)
	if got := buffer.Limit(1 << 20); got != 16<<10 {
		t.Errorf("limit %d, want a 64th of 1 MiB", got)
	}
}

func TestKeysThatDoNotFitAreFoundInLaterPasses(t *testing.T) {
	const count = 3 * keysPerClaim
	keys := New(membudget.NewPool(1 << 20)).OpenKeys()
	defer keys.Close()
	found := 0
	for more := true; more; more = keys.NextPass() {
		for n := range count {
			keys.Put(binary.AppendVarint(nil, int64(n)), int64(n))
		}
		keys.Delete(binary.AppendVarint(nil, 7))
		if keys.Len() > keysPerClaim {
			t.Fatalf("a pass has %d keys, want at most %d", keys.Len(), keysPerClaim)
		}
		found += keys.Len()
	}
	if found != count-1 {
		t.Errorf("all passes have %d keys, want %d", found, count-1)
	}
}

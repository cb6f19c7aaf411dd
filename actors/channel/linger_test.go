package channel_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/actors/internal/channeltest"
)

func TestLingeringEndsWithAFullBatchAndHoldsUpNoSource(t *testing.T) {
	for name, c := range map[string]struct {
		capacity, bytes int
		puts            []int
		want            time.Duration
	}{
		"too few":                 {1000, 0, []int{20, 29}, time.Second},
		"a full batch":            {1000, 0, []int{20, 30}, 0},
		"a tenth of the capacity": {100, 0, []int{10}, 0},
		"a tenth of the bytes":    {1000, 5000, []int{5}, 0},
		"a source waits for room": {1000, 0, []int{1, 1000}, 0},
	} {
		dir := t.TempDir()
		synctest.Test(t, func(t *testing.T) {
			n := channeltest.Open(t, dir)
			defer n.Close()
			spec := memory(n, "c1", c.capacity)
			spec.ByteCapacity = c.bytes
			ch := n.Spawn(spec)
			k := n.Sink("k1", ch)
			defer k.Close()
			took := make(chan time.Duration)
			go func() {
				began := time.Now()
				k.Taker.Linger(t.Context(), 50, time.Second)
				took <- time.Since(began)
			}()
			for _, records := range c.puts {
				synctest.Wait()
				_ = n.Put(t.Context(), channeltest.Numbered(0, records), time.Millisecond, ch) // one finds no room
			}
			if got := <-took; got != c.want {
				t.Errorf("%s: lingered for %v, want %v", name, got, c.want)
			}
			k.TakeAll(c.puts[0], c.puts[0])
		})
	}
}

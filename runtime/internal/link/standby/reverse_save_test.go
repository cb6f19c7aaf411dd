//go:build long

package standby

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/membudget"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmem"
)

func TestASampleCountsAgainstTheBudget(t *testing.T) {
	pool := membudget.NewPool(1 << 20)
	source, _ := fakeSide(t, 0, 3)
	done := source.OpenBuffer(linkmem.New(pool))
	size := cluster.SizeOfBatches(cluster.SampleBatches(t.Context(), source, cluster.FetchLimits{Bytes: cluster.FetchBytes}, forkedID, 0))
	if used := pool.Stats().Used; size == 0 || used != int64(size) {
		t.Errorf("a sample of %d bytes takes %d of the pool", size, used)
	}
	if done(); pool.Stats().Used != 0 {
		t.Errorf("%d bytes are not released", pool.Stats().Used)
	}
}

func TestAWriterBuffersNoMoreThanItHasReserved(t *testing.T) {
	pool := membudget.NewPool(64 << 10)
	local, _ := fakeSide(t, 0, 0)
	w, err := newWriter(local.Cluster, linkmem.New(pool))
	if err != nil {
		t.Fatal(err)
	}
	for range 10 {
		w.write(t.Context(), forkedID, &kgo.Record{Value: make([]byte, 10_000)})
		if stats := pool.Stats(); int64(w.buffered) > stats.Used || stats.Used > stats.Limit {
			t.Errorf("%d bytes are buffered, and the pool is %+v", w.buffered, stats)
		}
	}
	err = w.flush(t.Context())
	if w.close(); err != nil || pool.Stats().Used != 0 {
		t.Errorf("%d bytes are not released (%v)", pool.Stats().Used, err)
	}
}

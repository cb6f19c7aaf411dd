package partition_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// What a repair gives up at the end of a log takes offsets, and nothing lies there.
// Whoever reads up to the end must get there.
func TestReadersGetPastWhatARepairGaveUp(t *testing.T) {
	tier.Slow(t)
	n := newNode(t, t.TempDir())
	mustProduce(t, n.start(orders), batch("a"))
	n.close()
	if err := os.Remove(filepath.Join(n.dir, "witness")); err != nil {
		t.Fatal(err)
	}
	if _, err := persistence.Repair(n.dir, true, persistence.Options{Log: slog.New(slog.DiscardHandler), MinFree: 1 << 20}); err != nil {
		t.Fatal(err)
	}
	n.open()
	r := n.start(orders)
	end := r.HighWatermark()
	if end <= 1 {
		t.Fatalf("the log ends at %d: nothing was given up", end)
	}
	before := []byte("before")
	out, err := r.Read(1, end, 1, before)
	if err != nil || len(out) == len(before) {
		t.Fatalf("read at 1: %d bytes, %v; the log ends at %d", len(out)-len(before), err, end)
	}
	b, rest, err := record.Split(out[len(before):])
	if err != nil || len(rest) > 0 || b.Validate() != nil || b.Count() > 0 && !b.Control() || b.LastOffset()+1 != end {
		t.Errorf("read at 1: up to %d, %v; want no record, and to get to the end, %d", b.LastOffset(), err, end)
	}
	base := mustProduce(t, r, batch("b"))
	if base < end {
		t.Errorf("the next record is at %d, want it behind the end, %d", base, end)
	}
	out, err = r.Read(1, base+1, 1<<20, nil)
	if err != nil {
		t.Fatal(err)
	}
	for rest = out; len(rest) > 0; {
		if b, rest, err = record.Split(rest); err != nil {
			t.Fatal(err)
		}
		if (b.Count() > 0) != (b.BaseOffset() == base) {
			t.Errorf("read at 1: %d records at %d, want one at %d only", b.Count(), b.BaseOffset(), base)
		}
	}
	if b.BaseOffset() != base {
		t.Errorf("read at 1: up to %d, want the next record, at %d", b.LastOffset(), base)
	}
}

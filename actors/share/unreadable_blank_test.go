package share

import (
	"slices"
	"testing"

	"github.com/sluicehq/sluice/persistence/record"
)

// A restore or a repair leaves an offset gap as batches without records.
func TestAnOffsetGapIsNotHandedToMembers(t *testing.T) {
	const gap = record.BlankMax
	var builder record.Builder
	builder.Add(nil, []byte("after the gap"))
	blank, batch := record.Blank(0, gap, 0), builder.Batch()
	f := found{
		batches: slices.Concat([]byte(blank), []byte(batch)), to: gap + 1,
		ranges: []Range{{0, gap - 1}, {gap, gap}}, ends: []int{len(blank), len(blank) + len(batch)},
	}
	f.dropUnreadable(nil)
	got := NewPartition(0, 5, 2000).Acquire(1, "m", f.from, f.to, f.ranges, 500, false)
	if len(got) != 1 || got[0].First != gap || got[0].Last != gap {
		t.Errorf("the member gets %+v, want only offset %d", got, int64(gap))
	}
}

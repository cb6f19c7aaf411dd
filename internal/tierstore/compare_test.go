package tierstore

import (
	"slices"
	"testing"

	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestASmallGapIsNotTakenForCompaction(t *testing.T) {
	id := BatchID{End: 5, Term: 4}
	for epoch, want := range map[int32]bool{3: true, 9: true, 1003: false, 2: false} {
		b := record.Builder{At: 1}
		b.Add(nil, []byte("v"))
		next := b.Batch()
		record.SetBaseOffset(next, 20)
		record.SetLeaderEpoch(next, epoch)
		read := func(_, _ record.Offset, _ int, _ []byte) ([]byte, error) { return next, nil }
		if got, err := id.In(read, 21, true); got != want || err != nil {
			t.Errorf("a batch of epoch 3, missing before one of epoch %d: got %t, %v; want %t", epoch, got, err, want)
		}
	}
}

func TestWhetherALogHasABatch(t *testing.T) {
	batch := func(offset record.Offset, at int64) record.Batch {
		b := record.Builder{At: at}
		b.Add(nil, []byte("v"))
		built := slices.Clone(b.Batch())
		record.SetBaseOffset(built, offset)
		return built
	}
	const gap = lineage.WideGapMin
	log := []record.Batch{record.Blank(0, 5, 0), batch(5, 1), record.Blank(6, gap, 0), batch(gap, 1), record.Blank(gap+1, 2*gap, 0)}
	read := func(from, _ record.Offset, _ int, _ []byte) ([]byte, error) {
		return log[slices.IndexFunc(log, func(b record.Batch) bool { return b.LastOffset() >= from })], nil
	}
	for name, c := range map[string]struct {
		batch            record.Batch
		plain, compacted bool
	}{
		"the same":                    {batch(5, 1), true, true},
		"another at its offset":       {batch(5, 2), false, false},
		"superseded":                  {batch(2, 1), false, true},
		"in the gap of a branch":      {batch(9, 1), false, false},
		"late in the gap of a branch": {batch(2*gap-9, 1), false, false},
		"beyond the end":              {batch(2*gap, 1), false, false},
	} {
		for compacted, want := range map[bool]bool{false: c.plain, true: c.compacted} {
			if got, err := IDOf(c.batch).In(read, 2*gap, compacted); got != want || err != nil {
				t.Errorf("%s, compacted %t: got %t, %v", name, compacted, got, err)
			}
		}
	}
}

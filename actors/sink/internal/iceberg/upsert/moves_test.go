package upsert

import (
	"slices"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/spool"
)

func TestClosedMovesPushOutNoOpenOne(t *testing.T) {
	old := &change{row: spool.Extent{Length: maxClosedMoveBytes / 2}}
	kept := keptMoves(map[move]*halves{
		{SourceMs: 1}: {Deleted: true, old: &change{row: spool.Extent{Length: maxOpenMoveBytes - moveBytes}}},
		{SourceMs: 2}: {Deleted: true, old: old},
		{SourceMs: 3}: {Created: true},
		{SourceMs: 4}: {Created: true, Deleted: true, old: old},
		{SourceMs: 5}: {Created: true, Deleted: true, old: old},
		{SourceMs: 6}: {Created: true, Deleted: true, Complete: true},
	})
	if want := []move{{SourceMs: 5}, {SourceMs: 3}, {SourceMs: 2}}; !slices.Equal(kept, want) {
		t.Errorf("kept %v, want %v", kept, want)
	}
}

func TestASnapshotsRowPrecedesAMoveWhateverItsTime(t *testing.T) {
	m := move{SourceMs: 10, SourcePosition: 100}
	for order, want := range map[rows.Order]int{
		{SourceMs: 11, SourcePosition: 99}:  1,
		{SourceMs: 9, SourcePosition: 101}:  1, // from before the log began again
		{SourceMs: 10, SourcePosition: 100}: 0,
		{SourceMs: 10, SourcePosition: 101}: -1,
	} {
		if got := m.compare(order); got != want {
			t.Errorf("compared with %+v: got %d, want %d", order, got, want)
		}
	}
}

//go:build long

package tierstore

import (
	"slices"
	"testing"

	"github.com/sluicehq/sluice/internal/topic/offsetgap"
	"github.com/sluicehq/sluice/persistence/record"
)

// sparseLog is a fixture whose batches need not be consecutive.
type sparseLog struct{ *fixture }

func (l sparseLog) Read(from, _ record.Offset, _ int, buf []byte) ([]byte, error) {
	return append(buf, l.log[slices.IndexFunc(l.log, func(b record.Batch) bool { return b.LastOffset() >= from })]...), nil
}

func TestGapsAreFoundInTheTier(t *testing.T) {
	const wide = 1 << 24
	f := newFixture(t, 4, 60)
	f.log[1] = record.Blank(1, 5, -1)
	record.SetBaseOffset(f.log[2], 5)
	record.SetBaseOffset(f.log[3], wide)
	w, err := f.tier.Writer(t.Context(), orders, sparseLog{f})
	f.must(err)
	for range f.log {
		f.must(w.Upload(wide+1, 1, nil))
	}
	check := func(what string, want offsetgap.List, loadsBlocks bool) {
		t.Helper()
		cold := New(f.tier.o)
		cold.Configure(Settings{Incarnations: f.tier.Settings().Incarnations})
		got, err := cold.Reader(t.Context(), orders, f.leader.Head, nil).TrackGaps(offsetgap.Tracker{})
		if err != nil || !slices.Equal(got.Gaps, want) || cold.pieces.size() > 0 != loadsBlocks {
			t.Errorf("%s: got %v (%v) with %d bytes of blocks, want %v", what, got.Gaps, err, cold.pieces.size(), want)
		}
	}
	check("listed", offsetgap.List{{From: 1, To: 5}, {From: 6, To: wide}}, false)
	old := *w.current
	old.Gaps = offsetgap.Tracker{}
	f.must(w.publish(old))
	check("of an earlier release", offsetgap.List{{From: 6, To: wide}}, true)
}

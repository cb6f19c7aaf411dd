//go:build long

package tierstore

import (
	"bytes"
	"math"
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

// A log that was restored from a file has a gap from offset 1 on, and then continues from a tier that ends at 6.
func TestAGapThatBeginsAmongTieredRecordsIsServedWithoutOverlap(t *testing.T) {
	const tierEnd, gapEnd = 6, 100
	f := newFixture(t, tierEnd, 60)
	records := slices.Concat(f.log...)
	f.must(f.upload(tierEnd))
	f.log = []record.Batch{record.Blank(1, gapEnd, 7)}
	w, err := f.tier.Writer(t.Context(), orders, sparseLog{f})
	f.must(err)
	f.must(w.Upload(gapEnd, 1, nil))

	check := func(what string) {
		t.Helper()
		for from := range record.Offset(tierEnd + 1) { // a read goes on into the next object only if that is cached
			_, err := f.reader(nil).Read(from, gapEnd, 1, nil)
			f.must(err)
		}
		got, err := f.reader(nil).Read(0, gapEnd, 1<<20, nil)
		if want := slices.Concat(records, record.Blank(tierEnd, gapEnd, 7)); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s: got %x (%v), want %x", what, got, err, want)
		}
	}
	check("as uploaded")
	f.must(f.mergeAll(new(Merger), MergeLimits{Bytes: 1 << 20, Delay: math.MaxInt64}))
	if objects := f.names(".records"); len(objects) != 1 {
		t.Fatalf("not merged: %v", objects)
	}
	f.restart()
	check("merged")
}

package partitionlog

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"testing"

	"github.com/sluicehq/sluice/internal/topic/logcleaner"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

func testSpill(t *testing.T, full bool) *spillFile {
	t.Helper()
	store, err := persistence.Open(t.TempDir(), persistence.Options{Log: slog.New(slog.DiscardHandler), MinFree: 1 << 20, SkipChild: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = store.Close() })
	store.SimulateFullDisk(full)
	t.Cleanup(func() { store.SimulateFullDisk(false) })
	f, err := openSpill(store, 0, func(logcleaner.IO) error { return nil })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(f.close)
	return f
}

func TestBucketsThatDoNotFitArePartitionedAgain(t *testing.T) {
	f, m, random := testSpill(t, false), newOffsetMap(0), rand.New(rand.NewPCG(1, 1))
	b, keys, newest := newBuckets(f, 2, 0), make([]int, 50_000), map[int]int{}
	for i := range keys {
		keys[i] = random.IntN(2) * random.IntN(20_000) // half have one key
		newest[keys[i]] = i
		b.add(m.hash(fmt.Append(nil, keys[i])), record.Offset(i))
	}
	superseded := b.superseded(m)
	for i, key := range keys {
		if got := superseded.takeUpTo(record.Offset(i)); got != (newest[key] > i) {
			t.Fatalf("offset %d: superseded = %t, and its key is last at %d: %v", i, got, newest[key], f.err)
		}
	}
	if f.err != nil || len(m.slots) > slotsMin {
		t.Errorf("the map has %d slots, want %d: %v", len(m.slots), slotsMin, f.err)
	}
}

func TestASpillFileReportsDamageAndLackOfSpace(t *testing.T) {
	for _, full := range []bool{false, true} {
		f := testSpill(t, full)
		s := f.newStream()
		s.add(7)
		s.close()
		if _, err := f.file.WriteAt([]byte{6}, blockHeader); err != nil {
			t.Fatal(err)
		}
		s.reader().next()
		if !errors.Is(f.err, errSpill) || errors.Is(f.err, persistence.ErrNoSpace) != full {
			t.Errorf("a changed byte, disk full %t: got %v", full, f.err)
		}
	}
}

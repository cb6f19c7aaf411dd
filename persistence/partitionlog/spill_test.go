package partitionlog

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/sluicehq/sluice/internal/logcleaner"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

func testSpill(t *testing.T, free int64) *spillFile {
	t.Helper()
	status := persistence.DiskStatus{Dir: t.TempDir(), Free: free}
	f, err := openSpill(func() (persistence.DiskStatus, error) { return status, nil }, 0, func(logcleaner.IO) error { return nil })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(f.close)
	return f
}

func TestBucketsThatDoNotFitArePartitionedAgain(t *testing.T) {
	f, m, random := testSpill(t, 1<<40), newOffsetMap(0), rand.New(rand.NewPCG(1, 1))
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
	for _, free := range []int64{1 << 40, 1 << 10} {
		f := testSpill(t, free)
		s := f.newStream()
		s.add(7)
		s.close()
		if _, err := f.file.WriteAt([]byte{6}, blockHeader); err != nil {
			t.Fatal(err)
		}
		s.reader().next()
		if !errors.Is(f.err, errSpill) || errors.Is(f.err, persistence.ErrNoSpace) != (free < spillCheckBytes) {
			t.Errorf("a changed byte, with %d bytes free: got %v", free, f.err)
		}
	}
}

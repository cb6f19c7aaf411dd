//go:build long

package tierstore

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/sluicehq/sluice/persistence/record"
)

var unlimitedRetention = MergeLimitsFor(MaxObjectBytes, -1, -1)

// quietUploads are objects of one offset and 1,000 bytes, five minutes apart.
func quietUploads(n int) []Extent {
	objects := make([]Extent, n)
	for i := range objects {
		at := int64(i+1) * 300_000
		span := Span{First: record.Offset(i), End: record.Offset(i + 1), Bytes: 1000}
		objects[i] = Extent{Span: span, ID: FileID{Incarnation: 1}, Age: at, Stored: at}
	}
	return objects
}

func TestWhatEndsAGroupOfObjects(t *testing.T) {
	for what, change := range map[string]func(*Extent, *MergeLimits){
		"a large object":      func(o *Extent, _ *MergeLimits) { o.Bytes = SmallObjectBytes },
		"a final one":         func(o *Extent, _ *MergeLimits) { o.Level = final },
		"a gap":               func(o *Extent, _ *MergeLimits) { o.First++ },
		"another incarnation": func(o *Extent, _ *MergeLimits) { o.ID.Incarnation = 2 },
		"a future timestamp":  func(o *Extent, _ *MergeLimits) { o.Age = math.MaxInt64 },
		"a late arrival":      func(o *Extent, _ *MergeLimits) { o.Stored += maxMergeDelay.Milliseconds() },
		"an unknown arrival":  func(o *Extent, _ *MergeLimits) { o.Stored = 0 },
		"segment.bytes":       func(_ *Extent, l *MergeLimits) { *l = MergeLimitsFor(5500, -1, -1) },
		"retention.bytes":     func(_ *Extent, l *MergeLimits) { *l = MergeLimitsFor(MaxObjectBytes, 55_000, -1) },
		"retention.ms":        func(_ *Extent, l *MergeLimits) { *l = MergeLimitsFor(MaxObjectBytes, -1, 4*time.Hour) },
	} {
		objects, limits := quietUploads(10), unlimitedRetention
		change(&objects[5], &limits)
		if plan := planMerge(objects, 1, limits); len(plan.sources) != 5 || plan.level != final || plan.resume != 5 {
			t.Errorf("%s: got %+v, want a final merge of the first five", what, plan)
		}
	}
}

func TestOnlyTheNewUploadsOfTheLastGroupAreMerged(t *testing.T) {
	objects := quietUploads(6)
	objects[0].Level, objects[1].Level = final, interim
	if plan := planMerge(objects, 1, unlimitedRetention); !slices.Equal(plan.sources, objects[2:]) || plan.level != interim || plan.resume != 1 {
		t.Errorf("four uploads: got %+v", plan)
	}
	if plan := planMerge(objects[:5], 1, unlimitedRetention); len(plan.sources) > 0 {
		t.Errorf("three uploads: got %+v", plan)
	}
}

func TestMergesCopyARecordAtMostTwiceAndKeepToTheDelay(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	limits, uploads := MergeLimitsFor(MaxObjectBytes, -1, 30*24*time.Hour), quietUploads(10_000)
	copies := make([]int, len(uploads))
	var objects []Extent
	for i := range uploads {
		uploads[i].Age += random.Int64N(600_000)
		objects = append(objects, uploads[i])
		plan := planMerge(objects, 1, limits)
		if len(plan.sources) == 0 || random.IntN(20) > 0 {
			continue
		}
		merged := plan.sources[0]
		at := slices.Index(objects, merged)
		for _, o := range plan.sources[1:] {
			merged = merged.joined(o)
		}
		merged.Level = plan.level
		objects = slices.Replace(objects, at, at+len(plan.sources), merged)
		for offset := merged.First; offset < merged.End; offset++ {
			copies[offset]++
		}
		if delay := merged.newerBy(uploads[merged.First]); delay > limits.Delay.Milliseconds() {
			t.Fatalf("%+v expires %d ms after its first upload", merged, delay)
		}
	}
	finals := slices.IndexFunc(objects, func(o Extent) bool { return o.Level != final })
	if most := slices.Max(copies); most != 2 || finals > 20 || objects[finals].First < 9000 {
		t.Errorf("%d final objects end at %d, and a record was copied %d times", finals, objects[finals].First, most)
	}
}

package topic_test

import (
	"math"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/internal/topic/offsetgap"
)

// Every log of ten offsets, against counting them one by one.
func TestCountsAndDistancesAreOfRecords(t *testing.T) {
	const end = 10
	for holes := range 1 << end {
		var gaps offsetgap.List
		var records []int64
		for i := range int64(end) {
			if o := i * 7 % end; holes>>o&1 == 1 {
				gaps = gaps.With(offsetgap.Gap{From: o, To: o + 1})
			} else {
				records = append(records, o)
			}
		}
		records = append(records, end)
		slices.Sort(records)
		if parsed, err := offsetgap.Parse(gaps.Append(nil)); err != nil || !slices.Equal(parsed, gaps) {
			t.Fatalf("%v is parsed as %v (%v)", gaps, parsed, err)
		}
		for at := range int64(end + 1) {
			before, _ := slices.BinarySearch(records, at)
			if got, want := gaps.Count(at, end), int64(len(records)-1-before); got != want {
				t.Fatalf("%v has %d records from %d on, want %d", gaps, got, at, want)
			}
			for i, want := range records {
				if got := gaps.Shift(at, int64(i-before)); got != want {
					t.Fatalf("in %v, %d records from %d is %d, want %d", gaps, i-before, at, got, want)
				}
			}
			if back, on := gaps.Shift(at, math.MinInt64), gaps.Shift(at, math.MaxInt64); back >= 0 || on <= end {
				t.Fatalf("in %v, the longest distances from %d lead to %d and %d", gaps, at, back, on)
			}
		}
	}
}

func TestAFullListKeepsTheWidestGaps(t *testing.T) {
	wide := offsetgap.Gap{From: 1, To: 100}
	gaps := offsetgap.List{wide}
	for o := int64(200); o < 1000; o += 2 {
		gaps = gaps.With(offsetgap.Gap{From: o, To: o + 1})
	}
	if len(gaps) != offsetgap.Max || gaps[0] != wide || gaps.Past(998) != 999 {
		t.Errorf("got %v, want %d gaps with the widest and the last", gaps, offsetgap.Max)
	}
}

func TestAShareGroupsLagTakesAGapOffOnce(t *testing.T) {
	gaps := offsetgap.List{{From: 10, To: 1010}}
	for done, want := range map[int64]int64{-1: 20, 3: 17, 1003: 17} {
		if got := gaps.Lag(0, 1020, done); got != want {
			t.Errorf("with %d offsets done the lag is %d, want %d", done, got, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(offsetgap.List{{From: 1, To: 5}, {From: 7, To: 9}}.Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		gaps, _ := offsetgap.Parse(b)
		if merged := offsetgap.List(nil).With(gaps...); !slices.Equal(merged, gaps) {
			t.Errorf("%v was accepted, but is %v", gaps, merged)
		}
	})
}

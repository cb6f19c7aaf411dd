//go:build long

package cluster

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestTheLastRecordIsFoundBeforeAnyGap(t *testing.T) {
	offsets := []int64{3, 4, 5, 9, 1 << 30}
	for _, c := range []struct{ start, end, want int64 }{{0, 6, 5}, {0, 9, 5}, {0, 1 << 30, 9}, {0, 1 << 40, 1 << 30}, {6, 9, -1}, {0, 3, -1}, {5, 5, -1}} {
		fetches := 0
		last, err := lastRecord(c.start, c.end, func(from, end int64) (*kgo.Record, error) {
			fetches++
			at, _ := slices.BinarySearch(offsets, from)
			if at == len(offsets) || offsets[at] >= end {
				return nil, nil
			}
			return &kgo.Record{Offset: offsets[at]}, nil
		})
		got := int64(-1)
		if last != nil {
			got = last.Offset
		}
		if got != c.want || err != nil || fetches > 100 {
			t.Errorf("from %d to %d: got offset %d (%v) in %d fetches, want %d", c.start, c.end, got, err, fetches, c.want)
		}
	}
}

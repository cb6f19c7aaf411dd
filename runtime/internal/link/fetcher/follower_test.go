//go:build long

package fetcher

import (
	"slices"
	"testing"

	"github.com/sluicehq/sluice/persistence/record"
)

func TestTheLastRecordsAreFoundBehindAnyGap(t *testing.T) {
	const end = 1 << 24
	first, last := batchAt(t, 0, "a"), batchAt(t, 1, "b")
	for name, c := range map[string]struct {
		log  []record.Batch
		want record.Offset
	}{
		"two gaps":                  {[]record.Batch{first, last, record.Blank(2, 9, 1), record.Blank(9, end, 1)}, 1},
		"offsets without a batch":   {[]record.Batch{first, last, record.Blank(end-1, end, 1)}, 1},
		"a gap that the tier fills": {[]record.Batch{first, last, record.Blank(1, end, 1)}, 1},
		"only gaps":                 {[]record.Batch{record.Blank(0, 9, 1), record.Blank(9, end, 1)}, end - 1},
	} {
		got, err := lastRecords(func(from record.Offset) (record.Batch, error) {
			return c.log[slices.IndexFunc(c.log, func(b record.Batch) bool { return b.LastOffset() >= from })], nil
		}, 0, end)
		wantError(t, name, err, "")
		wantEqual(t, name, got.LastOffset(), c.want)
	}
}

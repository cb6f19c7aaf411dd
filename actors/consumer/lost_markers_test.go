package consumer

import (
	"slices"
	"testing"

	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestALostAbortMarkerHidesNoCommittedRecords(t *testing.T) {
	data := record.Builder{Transactional: true, Producer: 5}
	data.Add(nil, nil)
	aborted, committed := data.Batch(), data.Batch()
	marker := partitionlog.AppendMarker(nil, 5, 0, partitionlog.Marker{}, 0)
	blank := record.Blank(1, 2, 0)
	record.SetBaseOffset(marker, 1)
	record.SetBaseOffset(committed, 2)
	for name, c := range map[string]struct {
		batches [][]byte
		last    record.Offset
		listed  int
	}{
		"with the marker":   {[][]byte{aborted, marker, committed}, 2, 1},
		"before the marker": {[][]byte{aborted}, 0, 1},
		"across a blank":    {[][]byte{aborted, blank, committed}, 0, 1},
		"across a gap":      {[][]byte{aborted, committed}, 0, 1},
		"from the blank":    {[][]byte{blank, committed}, 2, 0},
	} {
		r := Result{Records: slices.Concat(c.batches...), Aborted: []partitionlog.Aborted{{Producer: 5, Last: 1}}}
		r.stopAtLostMarker()
		if r.last() != c.last || len(r.Aborted) != c.listed {
			t.Errorf("%s: ends at %d with %d aborted, want %d and %d", name, r.last(), len(r.Aborted), c.last, c.listed)
		}
	}
}

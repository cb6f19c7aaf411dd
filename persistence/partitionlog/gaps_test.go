package partitionlog_test

import (
	"slices"
	"testing"

	"github.com/sluicehq/sluice/internal/topic/offsetgap"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestGapsAreTheSameAfterAnyRestart(t *testing.T) {
	const wide = 1 << 24
	marker := func(producer, time int64) record.Batch {
		return partitionlog.AppendMarker(nil, producer, 0, partitionlog.Marker{Commit: true}, time)
	}
	var log memoryLog
	log.add(numbered(nobody, 9, 1))
	log.add(marker(7, 1))            // 9: no gap follows it
	log.add(numbered(nobody, 1, -1)) // 10: as small as a marker, and without a time
	log.add(marker(7, 1))
	log.add(record.Blank(0, 2, -1))
	log.add(marker(-1, -1))
	log.add(numbered(nobody, 1, 1)) // 15
	log.next = wide                 // an offset gap
	log.add(record.Blank(0, 1, 3))
	log.add(numbered(nobody, 4, 1))
	log.next = 2 * wide
	log.add(numbered(nobody, 1, 1))
	log.entries[len(log.entries)-1].Base = wide + 5 // compaction has dropped the blank batch
	log.add(marker(7, 1))
	want := offsetgap.List{{From: 11, To: 15}, {From: 16, To: wide + 1}, {From: wide + 5, To: 2 * wide}}
	check := func(what string, batches int, x *partitionlog.Index) {
		t.Helper()
		if got := x.Gaps(); !slices.Equal(got.Gaps, want) || got.RecordsEnd != 2*wide+1 {
			t.Errorf("%s after %d batches: got %+v, want %v", what, batches, got, want)
		}
	}
	live := partitionlog.NewIndex()
	restart := func(stored []byte) *partitionlog.Index {
		x, err := partitionlog.DecodeIndex(live.Append(nil))
		if err != nil {
			t.Fatal(err)
		}
		x.LoadGaps(&log, stored, log.next)
		return x
	}
	stale := live.AppendGaps(nil)
	for i, b := range log.batches {
		check("from a snapshot", i, restart(live.AppendGaps(nil)))
		live.AddBatch(b, 1)
	}
	check("without a restart", len(log.batches), live)
	check("from an earlier release", len(log.batches), restart(nil))
	check("after a downgrade", len(log.batches), restart(stale))
	live.Trim(20)
	want = want.Within(20, 3*wide)
	check("trimmed", len(log.batches), live)
}

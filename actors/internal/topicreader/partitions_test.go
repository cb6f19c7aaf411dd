package topicreader

import (
	"maps"
	"testing"

	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/topic/scaling"
)

func TestAPartitionGetsANewIDOnlyIfItMayReuseOffsets(t *testing.T) {
	from := source{topicPartition: topicPartition{"t", 1}}
	values, seen := map[string][]byte{}, map[string]bool{}
	want := func(isNew bool, after string) {
		t.Helper()
		id := partitionIDs(values, map[int32]source{1: from})[1]
		if seen[id] == isNew || KeyOf(id) != from.key() {
			t.Errorf("after %s the ID is %s; want a new one: %t", after, id, isNew)
		}
		seen[id] = true
	}
	grow := func(atMs int64) {
		changes, _ := noteAdded(values, from.id, scaling.History{Partitions: 2, Growths: []scaling.Growth{{To: 2, AtMs: atMs, Seals: []int64{0}}}}, 2)
		maps.Copy(values, changes)
	}
	adopt := func(checkpointID string, own lineage.Generation, end int64) {
		var c comparison
		c.lake.ID, c.writer.Generation = checkpointID, own
		c.noteReused(values, nil, map[string]int64{from.offsetKey(): end})
	}
	restored := lineage.Generation{ID: "2", Cause: lineage.Restore}
	grow(100)
	want(true, "a growth")
	grow(0)
	want(false, "the growth is forgotten")
	grow(200)
	want(true, "a shrink and a growth")
	adopt("A", lineage.Generation{}, 5)
	want(true, "a disk snapshot")
	adopt("B", restored, lineage.WideGapMin)
	want(false, "a restore with a gap")
	adopt("C", restored, 5)
	want(true, "a restore without a gap")
}

func TestARunOfMarkersEndsAtAnyOtherOffset(t *testing.T) {
	var o offsets
	for _, offset := range []int64{3, 5, 6} {
		o.passMarker(offset)
	}
	if next, later := o.markersBefore(7), o.markersBefore(8); next != 2 || later != 0 {
		t.Errorf("%d markers precede offset 7 and %d offset 8, want 2 and 0", next, later)
	}
}

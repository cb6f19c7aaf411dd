package group

import (
	"log/slog"
	"testing"

	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// Compaction may overtake a coordinator that has already read the offsets of an aborted transaction.
func TestAnEmptiedMarkerEndsItsTransactionAndCommitsNothing(t *testing.T) {
	tp := topicPartition{"orders", 0}
	offset := func(n int64) record.Batch {
		b := record.Builder{Transactional: true, Producer: 5}
		r := offsetRecord("g", tp, &commit{offset: n, expires: -1})
		b.Add(r.Key, r.Value)
		return b.Batch()
	}
	committed := record.Batch(partitionlog.AppendMarker(nil, 5, 0, partitionlog.Marker{Commit: true}, 0))
	emptied, err := committed.Retain(nil, nil, nil, record.NoHorizon)
	if err != nil {
		t.Fatal(err)
	}
	s := NewState(Defaults(), new(fakeWorld), freshID)
	for i, b := range []record.Batch{emptied, offset(7), committed, offset(8), emptied, committed} {
		if err := replayBatch(s, b, 0, slog.Default()); err != nil {
			t.Fatalf("batch %d: %v", i, err)
		}
	}
	if g := s.groups["g"]; g.offsets[tp].offset != 7 || g.unstable(tp) {
		t.Errorf("offset %d, unstable %v; want a stable 7", g.offsets[tp].offset, g.unstable(tp))
	}
}

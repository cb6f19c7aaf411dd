package group

import (
	"log/slog"
	"maps"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/actors/internal/partitiontest"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/internal/topic/logscan"
	"github.com/sluicehq/sluice/internal/topic/logscan/agedtest"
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

func offsetOfGroup(name string) (key, value []byte) {
	r := offsetRecord(name, topicPartition{"orders", 0}, &commit{offset: 7, expires: -1})
	return r.Key, r.Value
}

// groupsIn replays a log from offset 0, as if its start had moved during the load.
func groupsIn(t *testing.T, log replayLog) []string {
	t.Helper()
	s := NewState(Defaults(), new(fakeWorld), freshID)
	end := log.HighWatermark()
	for at := record.Offset(0); at < end; {
		var err error
		if at, err = replay(s, log, at, end, partitiontest.Quiet); err != nil {
			t.Fatal(err)
		}
	}
	s.abortUnmarked(end, partitiontest.Quiet)
	if len(s.byProducer) > 0 {
		t.Errorf("%d transactions stay open", len(s.byProducer))
	}
	return slices.Sorted(maps.Keys(s.groups))
}

// repaired is a log that has lost the markers of one outcome, and all emptied ones.
type repaired struct {
	partition.Ref
	commits bool
}

func (r repaired) Read(from, to record.Offset, limit int, buf []byte) ([]byte, error) {
	data, err := r.Ref.Read(from, to, limit, nil)
	if err != nil {
		return buf, err
	}
	_, err = logscan.Batches(data, from, func(b record.Batch) error {
		if m, err := partitionlog.ParseMarker(b); b.Count() == 0 || err == nil && m.Commit == r.commits {
			b = record.Blank(b.BaseOffset(), b.LastOffset()+1, -1)
		}
		buf = append(buf, b...)
		return nil
	})
	return buf, err
}

func TestAnAgedLogGivesExactlyTheCommittedOffsets(t *testing.T) {
	tier.Medium(t)
	ref := partitiontest.New(t).Partition(partition.ID{Topic: "offsets"}, [16]byte{1})
	agedtest.New(t, offsetOfGroup).Fill(t, ref)
	all := slices.Sorted(slices.Values(agedtest.Committed))
	for name, c := range map[string]struct {
		log  replayLog
		want []string
	}{
		"whole":              {ref, all},
		"abort marker lost":  {repaired{ref, false}, all},
		"commit marker lost": {repaired{ref, true}, []string{"first", "last", "thinned"}},
	} {
		if got := groupsIn(t, c.log); !slices.Equal(got, c.want) {
			t.Errorf("%s: groups %q, want %q", name, got, c.want)
		}
	}
}

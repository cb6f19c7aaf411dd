package partitionlog_test

import (
	"slices"
	"testing"

	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// offsetCommits is the log of transactions that write one key, without sequences and in one epoch.
func offsetCommits(outcomes ...bool) (*partitionlog.State, []record.Batch) {
	var log []record.Batch
	for _, commit := range outcomes {
		data := record.Builder{Transactional: true, Producer: 5}
		data.Add([]byte("k"), []byte("v"))
		log = append(log, data.Batch(), partitionlog.AppendMarker(nil, 5, 0, partitionlog.Marker{Commit: commit}, 0))
	}
	s := partitionlog.New()
	for i, b := range log {
		record.SetBaseOffset(b, record.Offset(i))
		s.Commit(b.BaseOffset(), b, 0)
	}
	return s, log
}

// offsetsLeft compacts until markers have expired, and returns the base offsets of what is left.
func offsetsLeft(t *testing.T, s *partitionlog.State, log []record.Batch) (offsets []record.Offset) {
	t.Helper()
	for now := range int64(4) {
		c := partitionlog.NewCleaner(1<<16, s.Producer, s.Aborted(0, s.Next()), 0, now)
		c.Begin(0)
		for _, b := range log {
			if _, err := c.Learn(b); err != nil {
				t.Fatal(err)
			}
		}
		c.Begin(0)
		var left []record.Batch
		for _, b := range log {
			out, err := c.Clean(b, false, nil)
			if err != nil {
				t.Fatal(err)
			}
			if out != nil {
				left = append(left, out)
			}
		}
		log = left
	}
	for _, b := range log {
		offsets = append(offsets, b.BaseOffset())
	}
	return offsets
}

func TestEmptiedMarkersDoNotPileUp(t *testing.T) {
	s, log := offsetCommits(true, true, true, false)
	if got, want := offsetsLeft(t, s, log), []record.Offset{4, 5, 7}; !slices.Equal(got, want) {
		t.Errorf("offsets %v are left, want %v", got, want)
	}
}

func TestCompactionKeepsWhatIsCommittedAfterALostAbortMarker(t *testing.T) {
	s, log := offsetCommits(false, true)
	log[1] = record.Blank(1, 2, -1)
	if got, want := offsetsLeft(t, s, log), []record.Offset{2, 3}; !slices.Equal(got, want) {
		t.Errorf("offsets %v are left, want %v", got, want)
	}
}

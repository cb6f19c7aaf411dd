package persistence_test

import (
	"testing"
	"testing/synctest"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/internal/logindex"
)

// javaBatch is just under the threshold, as with Java's default batch.size.
const javaBatch = 16_000

// segmentOfNext appends one batch, and returns its segment; 0 is Badger.
func segmentOfNext(t *testing.T, s *persistence.Store, m *modelLog, size int) uint32 {
	t.Helper()
	must(t, s.Do(m.write(1, size)))
	e, _, err := m.l.Find(m.l.Next() - 1)
	must(t, err)
	return e.At.Segment
}

func TestABatchIsWrittenOnceIfMuchUsuallyWaitsForItsLog(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		s := open(t, dir)
		defer closeStore(t, s)
		busy, calm := newModelLog(t, s, "busy"), newModelLog(t, s, "calm")
		for range 5 {
			must(t, s.Do(calm.write(1, 400_000)))
		}
		if id := segmentOfNext(t, s, calm, 300); id != 0 {
			t.Errorf("after large batches a small one is in segment %x, want Badger", id)
		}
		for range 70 {
			must(t, s.Do(busy.write(5, javaBatch)))
		}
		if id := segmentOfNext(t, s, busy, javaBatch); !logindex.Own(id) {
			t.Errorf("the first batch of a burst is in segment %x, want the log's own", id)
		}
		if id := segmentOfNext(t, s, calm, 300); !logindex.Shared(id) {
			t.Errorf("a quiet log's batch beside them is in segment %x, want a shared one", id)
		}
		for range 20 {
			segmentOfNext(t, s, busy, 300)
		}
		if id := segmentOfNext(t, s, busy, 300); logindex.Own(id) {
			t.Errorf("a log that has calmed down still writes to its own segment %x", id)
		}
		busy.check(t, busy.l)
		calm.check(t, calm.l)
	})
}

package partition_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence"
)

func TestAnOldRecordAmongCurrentOnesIsStoredForTheRetention(t *testing.T) {
	tier.Medium(t)
	synctest.Test(t, func(t *testing.T) {
		config := withConfig(t, map[string]string{"retention.ms": "200000"})
		often := func(e *partition.Env) { e.TendEvery = 5 * time.Second }
		first := newNode(t, t.TempDir(), func(o *persistence.Options) { o.SkipChild = true })
		r := first.start(orders, config, often)
		b := old("key", "old")
		mustProduce(t, r, b)
		mustProduce(t, r, batch("current"))
		object := tierstore.Extent{Span: tierstore.Span{End: 1, Bytes: 1}, Age: b.MaxTimestamp(), Stored: tierstore.DatedLog(r.Tier()).StoredAt(0)}
		<-time.After(101 * time.Second)
		mustProduce(t, r, batch("keeps the segment"))

		n := first.crash()
		first.close()
		r = n.start(orders, config, often)
		objectExpires := func() bool { return r.Tier().Retention(time.Now()).Expires(object, 1) }
		<-time.After(90 * time.Second)
		if r.LogStart() != 0 || objectExpires() {
			t.Errorf("after 191 s the log begins at %d, and a tiered copy expires: %v", r.LogStart(), objectExpires())
		}
		<-time.After(20 * time.Second)
		if r.LogStart() != 2 || !objectExpires() {
			t.Errorf("after 211 s the log begins at %d, want 2; a tiered copy expires: %v", r.LogStart(), objectExpires())
		}
		n.close()
		<-time.After(time.Minute) // the actor system's timers end
	})
}

// The snapshot bounds what a start after a crash replays.
func TestASlowPartitionStoresASnapshotAfterAMinute(t *testing.T) {
	tier.Medium(t)
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, t.TempDir(), func(o *persistence.Options) { o.SkipChild = true })
		r := n.start(orders, func(e *partition.Env) { e.TendEvery = 5 * time.Second })
		key := n.store.RaftLogs()[0].StateKey(persistence.KeySnapshot)
		for round, want := range []bool{false, true} {
			var all answers
			for range 100 {
				all.append(r, batch("value"))
			}
			all.wg.Wait()
			<-time.After(70 * time.Second)
			if _, got, err := n.store.Get(key); got != want || err != nil {
				t.Errorf("a snapshot after %d batches: got %v, %v, want %v", 100*(round+1), got, err, want)
			}
		}
		n.close()
		<-time.After(time.Minute) // the actor system's timers end
	})
}

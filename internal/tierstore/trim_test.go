//go:build long

package tierstore_test

import (
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence/record"
)

// expire trims a partition to an offset, and returns for how long that has kept its uploads out.
func expire(t *testing.T, node *tierstore.Tier, log *Log, to record.Offset) (locked time.Duration) {
	t.Helper()
	var lock tierstore.Exclusive = func(step func(*tierstore.Writer) error) error {
		began := time.Now()
		w, err := node.Writer(t.Context(), log.Partition, log)
		if err == nil {
			err = step(w)
		}
		locked += time.Since(began)
		return err
	}
	if _, err := lock.Trim(tierstore.Retention{Before: log.Time(to), Bytes: math.MaxInt64}); err != nil {
		t.Fatal(err)
	}
	return locked
}

// With -v it prints the figures of docs/benchmarks.md, in simulated time.
func TestAYearIsTrimmedAndPurgedInBatches(t *testing.T) {
	tier.Long(t)
	synctest.Test(t, func(t *testing.T) {
		const expired = 18_723
		store := &Store{Latency: Latency}
		log, node := store.Seed(tierstore.Partition{}, QuietYear), store.Tier(64<<20)
		defer node.Close()
		began := time.Now()
		locked := expire(t, node, log, expired)
		counts, left := store.TakeCounts(), len(store.Names(".records"))
		t.Logf("lowering retention by 65 days: %s, %+v; uploads wait %s", time.Since(began), counts, locked)
		if counts.Deletes > 25 || left != YearObjects-expired || locked > 10*Latency {
			t.Errorf("%d objects are left; want %d, after few deletes that no upload waits for", left, YearObjects-expired)
		}
		began = time.Now()
		err := node.Purge(t.Context(), Incarnation.String(), t.Context().Err)
		counts, left = store.TakeCounts(), len(store.Names(""))
		t.Logf("deleting the rest: %s, %+v", time.Since(began), counts)
		if err != nil || counts.Deletes > 100 || left > 0 {
			t.Errorf("the purge leaves %d files, %v; want none, after few deletes", left, err)
		}
	})
}

func TestPartitionsShareADeleteRequest(t *testing.T) {
	store := new(Store)
	node := store.Tier(8 << 20)
	for index := range int32(30) {
		expire(t, node, store.Seed(tierstore.Partition{Index: index}, Shape{Objects: 3, Batches: 1}), 2)
	}
	store.TakeCounts()
	err := node.FlushDeletes(t.Context())
	if requests, left := store.TakeCounts().Requests(), len(store.Names(".records")); err != nil || requests != 1 || left != 30 {
		t.Errorf("%d requests leave %d objects, %v; want 1 and 30", requests, left, err)
	}
}

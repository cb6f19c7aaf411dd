package partition_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
)

func oldTombstone(key string) record.Batch {
	b := record.Builder{At: time.Now().Add(-time.Hour).UnixMilli()}
	b.Add([]byte(key), nil)
	return b.Batch()
}

// awaitValues waits for compaction passes until r holds want.
func awaitValues(t *testing.T, r partition.Ref, nextPass func(), want ...string) {
	t.Helper()
	for !slices.Equal(values(t, r), want) {
		nextPass()
	}
}

func TestTombstonesExpireInAnIdlePartitionAlsoAfterARestart(t *testing.T) {
	tier.Medium(t)
	n := newNode(t, t.TempDir())
	id, settings := partition.ID{Topic: "table"}, map[string]string{"delete.retention.ms": "500"}
	r := n.start(id)
	mustProduce(t, r, old("a", "1"))
	mustProduce(t, r, oldTombstone("a"))
	mustProduce(t, r, old("b", "2"))
	n.reopen()
	_, nextPass := compacted(t, n, id, settings)
	nextPass() // it drops the value, and starts the tombstone's time
	n.reopen()
	r, nextPass = compacted(t, n, id, settings)
	awaitValues(t, r, nextPass, "2 2")
}

func TestTheLastBatchSupersedesOnceTheMaximumLagIsOver(t *testing.T) {
	n := newNode(t, t.TempDir())
	r, nextPass := compacted(t, n, partition.ID{Topic: "table"}, map[string]string{"max.compaction.lag.ms": "1000"})
	mustProduce(t, r, old("a", "secret", "b", "2"))
	mustProduce(t, r, oldTombstone("a"))
	awaitValues(t, r, nextPass, "1 2", "2 ")
}

func TestSegmentSettingsOfATopicRollItsSegments(t *testing.T) {
	synctest.Test(t, segmentSettingsRollSegments)
}

func segmentSettingsRollSegments(t *testing.T) {
	n := newNode(t, t.TempDir())
	r := n.start(partition.ID{Topic: "t"}, func(env *partition.Env) { env.Config = parseConfig(t, map[string]string{"segment.bytes": "100000"}) })
	segmentsAfter := func(batches int) int {
		for i := range batches {
			mustProduce(t, r, batch(strings.Repeat(fmt.Sprint(i), 40_000)))
			time.Sleep(2 * time.Millisecond)
		}
		files, err := filepath.Glob(filepath.Join(n.dir, "segments", "*", "*.seg"))
		if err != nil {
			t.Fatal(err)
		}
		return len(files)
	}
	if got := segmentsAfter(6); got != 3 {
		t.Errorf("6 batches, two to a segment, made %d segments", got)
	}
	if disk, live := r.DiskBytes(), r.Size(); disk <= live {
		t.Errorf("the partition reports %d bytes on disk for %d of batches", disk, live)
	}
	r.Configure(parseConfig(t, map[string]string{"segment.ms": "1"}))
	if got := segmentsAfter(4); got != 7 {
		t.Errorf("4 more batches, each after segment.ms, made %d segments in all, want 7", got)
	}
}

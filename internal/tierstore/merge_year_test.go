//go:build long

package tierstore_test

import (
	"bytes"
	"cmp"
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence/record"
)

// mergedPartition is the leader of a synthetic partition without retention.
type mergedPartition struct {
	t      *testing.T
	store  *Store
	tier   *tierstore.Tier
	log    *Log
	merger tierstore.Merger
}

func newMergedPartition(t *testing.T, objects int) *mergedPartition {
	store, shape := &Store{Latency: Latency}, QuietYear
	shape.Objects = objects
	return &mergedPartition{t: t, store: store, tier: store.Tier(64 << 20), log: store.Seed(tierstore.Partition{Name: "quiet-0"}, shape)}
}

func (p *mergedPartition) withWriter(step func(*tierstore.Writer) error) error {
	w, err := p.tier.Writer(p.t.Context(), p.log.Partition, p.log)
	if err != nil {
		return err
	}
	return step(w)
}

func (p *mergedPartition) mergeAll() {
	for more := true; more; {
		var err error
		more, err = p.merger.Step(p.withWriter, tierstore.MergeLimitsFor(tierstore.MaxObjectBytes, -1, -1))
		if err := cmp.Or(err, p.tier.FlushDeletes(p.t.Context())); err != nil {
			p.t.Fatal(err)
		}
	}
}

// replay checks every batch, with an empty cache.
func (p *mergedPartition) replay() {
	head := p.log.Head()
	reader := p.store.Tier(64<<20).Reader(p.t.Context(), p.log.Partition, head, nil)
	for next := head.Start; next < head.End; {
		data, err := reader.Read(next, head.End, 1<<20, nil)
		for len(data) > 0 && bytes.HasPrefix(data, p.log.Batch(next)) {
			data, next = data[record.Batch(data).Size():], next+1
		}
		if err != nil || len(data) > 0 {
			p.t.Fatalf("offset %d differs: %v", next, err)
		}
	}
}

func TestAQuietYearIsMergedIntoAnObjectAWeek(t *testing.T) {
	tier.Full(t)
	synctest.Test(t, func(t *testing.T) {
		p, began := newMergedPartition(t, YearObjects), time.Now()
		p.mergeAll()
		took, counts, files := time.Since(began), p.store.TakeCounts(), len(p.store.Names(""))
		t.Logf("merged into %d files in %v with %+v", files, took, counts)
		if files != 53+2 || counts.Requests() > YearObjects*102/100 || float64(counts.Requests()) > 210*took.Seconds() {
			t.Error("want 53 objects and a manifest, for about a request an object, at 200 a second")
		}
		began = time.Now()
		p.replay()
		t.Logf("replayed in %v with %+v", time.Since(began), p.store.TakeCounts())
		if time.Since(began) > time.Minute {
			t.Error("want a replay within a minute")
		}
	})
}

func TestRequestsOfAQuietMonth(t *testing.T) {
	tier.Full(t)
	t.Run("no local retention", func(t *testing.T) { countQuietMonth(t, 0, 4.4) })
	t.Run("three hours", func(t *testing.T) { countQuietMonth(t, 36, 3.4) })
}

func countQuietMonth(t *testing.T, localBatches record.Offset, maxPerUpload float64) {
	synctest.Test(t, func(t *testing.T) {
		const uploads, uploadsPerMerge = 30 * 288, 32
		p := newMergedPartition(t, 1)
		p.log.LocalBatches = localBatches
		var previous *tierstore.Writer
		for n := 1; n <= uploads; n++ {
			time.Sleep(Interval)
			err := p.withWriter(func(w *tierstore.Writer) error {
				w.Continue(previous)
				previous = w
				return w.Upload(p.log.Produce(1), tierstore.MaxObjectBytes, nil)
			})
			if err != nil {
				t.Fatal(err)
			}
			if n%uploadsPerMerge == 0 {
				p.mergeAll()
			}
		}
		counts, files := p.store.TakeCounts(), len(p.store.Names(""))
		t.Logf("%d uploads leave %d files, after %+v", uploads, files, counts)
		if float64(counts.Requests()) > uploads*maxPerUpload || counts.Puts > uploads*22/10 || files > 100 {
			t.Errorf("want at most %v requests an upload with merges and deletes, and 2.2 PUTs", maxPerUpload)
		}
		p.replay()
	})
}

// localLog is a synthetic log that keeps all its records on disk.
type localLog struct{ *Log }

func (localLog) Has(tierstore.BatchID) (bool, error) { return true, nil }

func (localLog) LostDeletes(context.Context, record.Offset) (bool, error) { return false, nil }

func (l localLog) Size() int64 { return int64(l.Produce(0)) * int64(len(l.Batch(0))) }

func TestRequestsOfAQuietMonthOfBackups(t *testing.T) {
	tier.Full(t)
	const uploads = 30 * 288
	p := newMergedPartition(t, 1)
	p.store.Latency = 0
	backup, err := p.tier.OpenBackup(t.Context(), p.log.Partition, "log", localLog{p.log})
	for n := 0; n < uploads && err == nil; n++ {
		p.log.Produce(1)
		var replaced bool
		if replaced, err = backup.Upload(t.Context(), tierstore.MaxObjectBytes, nil); replaced {
			_, err = backup.Sweep(t.Context(), new(sync.Mutex))
		}
	}
	counts := p.store.TakeCounts()
	t.Logf("%d uploads have taken %+v", uploads, counts)
	if err != nil || counts.Requests() > uploads*31/10 {
		t.Errorf("got %v; want at most 3.1 requests an upload", err)
	}
}

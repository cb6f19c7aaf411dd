//go:build long

package tierstore

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestAKillAtAnyStepLosesAndLeaksNothing(t *testing.T) {
	expired := Retention{Before: 1004, Bytes: math.MaxInt64}
	for step, err := 0, errDown; err != nil; step++ {
		f := newFixture(t, 8, 60)
		f.left = step
		if err = f.upload(6); err == nil {
			_, err = f.writer().Trim(expired)
		}
		f.left = math.MaxInt
		f.restart()
		h := f.leader.Head
		f.wantRecords(h.Start, h.End)
		if found, err := f.tier.Find(t.Context(), orders, []IncarnationID{1}); err != nil || found.End < h.End || found.Problem != "" {
			t.Fatalf("step %d: a restore finds %+v, %q, %v; want all up to %d", step, found.Span, found.Problem, err, h.End)
		}
		f.must(f.upload(8))
		f.tidy(expired)
		f.wantRecords(4, 8)
		if all := f.names(""); len(all)-len(f.names(copySuffix)) != 3 || len(all) > 4 || f.leader.Head.Bytes != int64(4*len(f.log[0])) {
			t.Fatalf("step %d: the store has %q of %d bytes; want two objects and a manifest with its copy", step, all, f.leader.Head.Bytes)
		}
	}
}

func TestADeposedLeaderLeavesNoFileAndDeletesNoneOfItsSuccessor(t *testing.T) {
	f := newFixture(t, 8, 60)
	f.must(f.upload(2))
	deposed := f.writer()
	f.must(deposed.load())
	f.restart()
	f.must(f.upload(8))
	want := f.names("")
	if err := deposed.Upload(4, 1, nil); !errors.Is(err, ErrNotProposed) {
		t.Fatalf("upload: %v", err)
	}
	if _, err := deposed.Sweep(); err != nil || !slices.Equal(f.names(""), want) {
		t.Fatalf("the store has %q, %v; want %q", f.names(""), err, want)
	}
}

func TestPagesAreReadSearchedAndDeleted(t *testing.T) {
	const end = 4*pageObjects + 10
	f := newFixture(t, end, 60)
	f.must(f.upload(end))
	f.wantRecords(0, end)
	f.leader.Head.Start = 2*pageObjects + 3 // within an object of the second page
	_, err := f.writer().Trim(keepAll)
	f.must(err)
	if objects, pages := len(f.names(".records")), len(f.names(pageSuffix)); objects != pageObjects+4 || pages != 1 {
		t.Errorf("%d objects and %d pages are left", objects, pages)
	}
	f.restart()
	f.tidy(keepAll)
	f.wantRecords(f.leader.Head.Start, end)
	for ts, want := range map[int64]record.Offset{0: f.leader.Head.Start, 1701: 701, 1000 + end: -1} {
		got := record.Offset(-1)
		f.must(f.reader(nil).Since(ts, end, func(b record.Batch) bool { got = b.BaseOffset(); return false }))
		if got != want {
			t.Errorf("time %d is at offset %d, want %d", ts, got, want)
		}
	}
	if newest, err := f.reader(nil).MaxTime(); err != nil || newest != 999+end {
		t.Errorf("the greatest time is %d, %v", newest, err)
	}
	f.tidy(Retention{Bytes: int64(3 * len(f.log[0]))})
	if got := f.names(""); len(got) != 4 || f.leader.Head.Start != end-4 {
		t.Errorf("retention of three batches leaves %q from %d", got, f.leader.Head.Start)
	}
}

func TestDamageNamesItsOffsets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 6, 60)
		f.must(f.upload(6))
		name := f.names(".2-3.records")[0]
		good := f.files[name]
		harmed := [][]byte{f.files[f.names(".0-1.records")[0]], good[:10], make([]byte, len(good))}
		delete(f.files, f.names(manifestSuffix)[0]) // its copy serves
		for i, data := range append(harmed, nil) {
			if f.files[name] = data; data == nil {
				delete(f.files, name)
			}
			f.restart()
			if got, err := f.reader(nil).Read(2, 6, 1000, nil); len(got) > 0 || err == nil || !strings.Contains(err.Error(), "offsets 2 to 3 of orders-0") {
				t.Fatalf("damage %d: read %d bytes, %v", i, len(got), err)
			}
		}
		if got := f.tidy(keepAll).String(); !strings.Contains(got, "offsets 2 to 3") {
			t.Errorf("the sweep says %q", got)
		}
		f.files[name] = good
		time.Sleep(failureLifetime)
		f.wantRecords(0, 6)
	})
}

func TestARestoreGoesOnAfterATruncatedObject(t *testing.T) {
	f := newFixture(t, 6, 60)
	f.must(f.upload(6))
	name := f.names(".2-3.records")[0]
	f.files[name] = f.files[name][:10]
	f.restart()
	found, err := f.tier.Find(t.Context(), orders, []IncarnationID{1})
	f.must(err)
	replayed := 0
	unreadable, err := found.Replay(t.Context(), 0, 6, func(list []record.Batch) error {
		replayed += len(list)
		return nil
	})
	if err != nil || replayed != 4 || len(unreadable) != 1 || unreadable[0].First != 2 {
		t.Errorf("replayed %d batches, without %v: %v; want all but offsets 2 and 3", replayed, unreadable, err)
	}
}

func TestAMissingObjectIsUploadedAgainWhileItIsLocal(t *testing.T) {
	f := newFixture(t, 8, 60)
	f.must(f.upload(8))
	f.leader.LocalStart = 1
	delete(f.files, f.names(".2-3.records")[0])
	f.tidy(keepAll)
	f.must(f.upload(8))
	f.wantRecords(0, 8)
	if problem := f.tidy(keepAll).String(); problem != "" || len(f.names(".records")) != 4 {
		t.Errorf("the store has %q: %s", f.names(""), problem)
	}
}

func TestAPartitionThatStartsOverKeepsAndReportsItsOldObjects(t *testing.T) {
	f := newFixture(t, 4, 60)
	f.must(f.upload(4))
	f.leader.Head, f.leader.LocalStart = Head{}, 0
	if found := f.tidy(keepAll); found.Abandoned != 2 || len(f.names("")) != 3 {
		t.Errorf("the store has %q: %v", f.names(""), found)
	}
}

func TestObjectsAreCompressedAndEncrypted(t *testing.T) {
	f := newFixture(t, 2, 6000)
	f.restart(Incarnation{ID: 1, Owned: true, Cipher: encryption.CipherOf(make([]byte, 32))})
	f.tier.o.Compress = true
	f.must(f.upload(2))
	f.wantRecords(0, 2)
	for name, data := range f.files {
		if len(data) > 1000 || bytes.Contains(data, []byte("secret")) {
			t.Errorf("%s has %q", name, data)
		}
	}
	f.restart(Incarnation{ID: 1, Cipher: encryption.CipherOf(bytes.Repeat([]byte{1}, 32))})
	if _, err := f.reader(nil).Read(0, 2, 1, nil); !errors.Is(err, ErrDamaged) {
		t.Errorf("read with another key: %v", err)
	}
}

func TestARestoredBackupReadsWhatIsLeftAndHarmsNoOriginal(t *testing.T) {
	f := newFixture(t, 12, 60)
	f.must(f.upload(6))
	backup := f.leader
	f.must(f.upload(10))
	f.tidy(Retention{Before: 1002, Bytes: math.MaxInt64})
	original := maps.Clone(f.files)

	f.leader.Head = Head{Lineage: backup.Head.Lineage, Sequence: 1}
	if _, err := f.writer().Sweep(); !errors.Is(err, ErrForked) {
		t.Fatalf("a sweep from a log that has lost all uploads: %v", err)
	}
	f.leader = backup
	f.restart()
	if _, err := f.writer().Sweep(); !errors.Is(err, ErrForked) {
		t.Fatalf("a sweep from an old copy: %v", err)
	}
	f.restart(Incarnation{ID: 2, Owned: true}, Incarnation{ID: 1})
	f.tidy(keepAll)
	if h := f.leader.Head; h.Start != 2 || h.End != 6 {
		t.Fatalf("the restored tier is %+v, want offsets 2 to 5", h)
	}
	f.must(f.upload(12))
	if end, err := f.tier.Diverged(t.Context(), orders, 1, 0); end != 10 || err != nil {
		t.Errorf("the original diverges up to %d, %v; want 10", end, err)
	}
	f.wantRecords(2, 12)
	f.tidy(Retention{})
	for name := range original {
		if f.files[name] == nil {
			t.Errorf("%s was deleted", name)
		}
	}
}

type countingWaker struct{ atomic.Int32 }

func (w *countingWaker) Wake() { w.Add(1) }

func TestReadersShareLoadsAndNeedNotWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 2, 60)
		f.must(f.upload(2))
		f.restart()
		f.gate = make(chan struct{})
		var waker countingWaker
		if f.reader(&waker).Ready(0) {
			t.Error("ready while the store is silent")
		}
		var readers sync.WaitGroup
		for range 10 {
			readers.Go(func() { f.wantRecords(0, 2) })
		}
		close(f.gate)
		readers.Wait()
		synctest.Wait()
		if n := f.tier.Requests.Load(); n != 2 || waker.Load() != 1 || !f.reader(&waker).Ready(0) {
			t.Errorf("%d requests and %d wake-ups; want the manifest and the object, and one", n, waker.Load())
		}
	})
}

func TestMoreReadersThanFitTheCacheAllAdvance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 120, 100_000)
		f.must(f.upload(120))
		var readers sync.WaitGroup
		for i := range record.Offset(20) {
			readers.Go(func() {
				f.wantRecords(6*i, 6*i+6)
				if held := f.tier.CachedBytes(); held > f.tier.o.CacheBytes {
					t.Errorf("the cache holds %d bytes", held)
				}
			})
		}
		readers.Wait()
	})
}

// The checksums are valid, so that the input reaches the parsers.
func FuzzObject(f *testing.F) {
	f.Add([]byte(newFixture(f, 1, 60).log[0]), []byte(`{"blocks":[{"first":0,"end":1,"bytes":129,"at":0,"size":134}]}`))
	f.Fuzz(func(t *testing.T, block, footer []byte) {
		x := newFixture(t, 0, 0)
		files, id := x.reader(nil).files, FileID{Incarnation: 1}
		frames, err := files.objectFramer(id)
		x.must(err)
		data := frames.seal(slices.Clone(block), 0, false)
		o := Extent{ID: id, Span: Span{End: 1}, FooterAt: int64(len(data))}
		data = append(frames.seal(append(data, footer...), len(data), false), make([]byte, trailerBytes)...)
		o.Size, x.files[files.objectName(o)] = int64(len(data)), data
		x.must(files.putManifest(t.Context(), id, manifestSuffix, &Manifest{End: 1, Objects: []Extent{o}}))
		x.leader.Head = Head{Manifest: id, End: 1}
		if got, _ := x.reader(nil).Read(0, 1, 1, nil); !bytes.Contains(block, got) {
			t.Errorf("read %x of %x", got, block)
		}
	})
}

func TestATransferWaitsForOneUploadAndNotForAHungOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g UploadGate
		if !g.Drain() || !g.Open() {
			t.Error("without an upload, somebody waits")
		}
		if g.Begin(); g.Drain() {
			t.Error("a transfer interrupts an upload")
		}
		if g.End(); g.Open() || !g.Drain() {
			t.Error("the next upload comes before the transfer")
		}
		g.Begin()
		if time.Sleep(drainMax); !g.Drain() || !g.Open() {
			t.Error("a hung upload or a failed transfer holds the other back")
		}
	})
}

func TestTheScrubFindsEveryDamagedByteThatReadersNeed(t *testing.T) {
	f := newFixture(t, 6, 6)
	f.must(f.upload(6))
	f.wantRecords(0, 6) // the cache must hide nothing
	object := f.files[f.names(".2-3.records")[0]]
	for at := range len(object) - trailerBytes {
		object[at] ^= 1
		for from := record.Offset(0); from < 6; from += 2 {
			want := Span{First: from, End: from + 2}
			size := len(f.log[0])
			if inEpoch := at%size >= 12 && at%size < 16; from == 2 && at < 2*size && !inEpoch { // its batch alone
				want = Span{First: from + record.Offset(at/size), End: from + record.Offset(at/size) + 1}
			}
			if s, err := f.reader(nil).Scrub(from, from+2); s.First != want.First || s.End != want.End || errors.Is(err, ErrDamaged) != (from == 2) {
				t.Fatalf("byte %d: the scrub from %d covers %+v, %v", at, from, s, err)
			}
		}
		object[at] ^= 1
	}
}

func TestRetentionThatNoLongerHoldsDeletesNothing(t *testing.T) {
	f := newFixture(t, 8, 60)
	f.must(f.upload(8))
	_, err := Trim(f.writer().Alone, func() Retention { return Retention{} }, func(context.Context) (bool, error) { return false, nil })
	f.must(err)
	f.wantRecords(0, 8)
}

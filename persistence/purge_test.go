package persistence_test

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
)

const (
	expiredText = "EXPIRED-TEXT"
	smallSize   = 1000 // of a batch that goes into Badger
)

// appendExpiring appends small batches that contain expiredText.
func appendExpiring(t testing.TB, s *persistence.Store, l *persistence.Log, count int) {
	t.Helper()
	for n := range count {
		w := appendOf(l, n, smallSize, 1)
		copy(w.Appends[0].Payload[100:], expiredText)
		submit(t, s, w)
	}
}

func filesWithExpiredText(t testing.TB, dir string) (names []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		b, err := os.ReadFile(path)
		if bytes.Contains(b, []byte(expiredText)) {
			names = append(names, d.Name())
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return names
}

func wantPurged(t testing.TB, s *persistence.Store, dir string) {
	t.Helper()
	if names := filesWithExpiredText(t, dir); len(names) > 0 {
		t.Fatalf("expired text is still in %v", names)
	}
	f, err := s.Figures()
	if size := f.Badger.TableBytes + f.Badger.MemtableBytes + f.Badger.ValueLogBytes; err != nil || size > 4<<20 {
		t.Fatalf("Badger takes %+v, %v; want less than 4 MiB", f.Badger, err)
	}
}

func TestSmallBatchesLeaveTheFilesOfAnIdleStore(t *testing.T) {
	tier.Slow(t)
	needsPlaintext(t)
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		s := open(t, dir)
		kept, trimmed := openLog(t, s, "kept", persistence.LogOptions{}), openLog(t, s, "trimmed", persistence.LogOptions{})
		submit(t, s, appendOf(kept, 0, smallSize, 1))
		appendExpiring(t, s, trimmed, 10)
		trimTo(t, s, trimmed, 10)
		time.Sleep(time.Minute)
		wantPurged(t, s, dir)
		if got := s.GarbageForTest(); got != 0 {
			t.Errorf("%d bytes wait for another purge", got)
		}

		// The count of garbage survives a stop, and is assumed where a store has none.
		for _, counted := range []bool{true, false} {
			appendExpiring(t, s, openLog(t, s, "deleted", persistence.LogOptions{}), 10)
			if err := s.DeleteLog("deleted"); err != nil {
				t.Fatal(err)
			}
			reclaimAll(t, s)
			if !counted {
				if err := s.ForgetGarbageForTest(); err != nil {
					t.Fatal(err)
				}
			}
			closeStore(t, s)
			if len(filesWithExpiredText(t, dir)) == 0 {
				t.Fatal("the text is gone before the purge: this test shows nothing")
			}
			s = open(t, dir)
			time.Sleep(time.Minute)
			wantPurged(t, s, dir)
		}
		defer closeStore(t, s)

		killed := open(t, copyOf(t, dir), skipChild)
		defer closeStore(t, killed)
		expect(t, openLog(t, killed, "kept", persistence.LogOptions{}), []int{0}, func(int) int { return smallSize })
	})
}

func TestWhatAReaderKeptFromAPurgeGoesWithTheNext(t *testing.T) {
	tier.Slow(t)
	dir := t.TempDir()
	s := open(t, dir)
	defer closeStore(t, s)
	l := openLog(t, s, "a", persistence.LogOptions{})
	appendExpiring(t, s, l, 10)
	if err := s.PurgeForTest(); err != nil {
		t.Fatal(err)
	}
	release := s.HoldSnapshotForTest()
	trimTo(t, s, l, 10)
	reclaimAll(t, s)
	err := s.PurgeForTest()
	release()
	if err != nil || s.GarbageForTest() == 0 {
		t.Fatalf("a purge under a reader leaves %d bytes of garbage, %v; want some", s.GarbageForTest(), err)
	}
	if err := s.PurgeForTest(); err != nil {
		t.Fatal(err)
	}
	wantPurged(t, s, dir)
}

func TestSmallBatchesGoToSegmentsWhileBadgerHasItsShareOfTheVolume(t *testing.T) {
	needsPlaintext(t)
	dir := t.TempDir()
	s := open(t, dir)
	defer closeStore(t, s)
	l := openLog(t, s, "a", persistence.LogOptions{})
	s.CrowdForTest()
	appendExpiring(t, s, l, 3)
	if names := filesWithExpiredText(t, dir); len(names) != 1 || filepath.Ext(names[0]) != ".seg" {
		t.Errorf("the batches are in %v, want one segment", names)
	}
}

func TestAPurgeIsDueWhenItIsWorthItsCost(t *testing.T) {
	const mib, gib = 1 << 20, 1 << 30
	for _, c := range []struct {
		name            string
		garbage, tables int64
		full, settled   bool
		rested          time.Duration
		want            bool
	}{
		{"nothing deleted", 0, mib, true, true, time.Hour, false},
		{"a little, just now", 100, mib, false, false, time.Hour, false},
		{"a little, soon after a purge", 100, mib, false, true, time.Minute, false},
		{"a little", 100, mib, false, true, 5 * time.Minute, true},
		{"a little of a large store", mib, 10 * gib, false, true, time.Hour, false},
		{"a little of a large store, in the end", mib, 10 * gib, false, true, 3 * time.Hour, true},
		{"an eighth of a large store", gib, 8 * gib, false, true, 5 * time.Minute, true},
		{"much", 20 * mib, 40 * mib, false, false, 0, true},
		{"some, on a full disk", 2 * mib, 40 * mib, true, false, 0, true},
	} {
		if got := persistence.PurgeDueForTest(c.garbage, c.tables, c.full, c.settled, c.rested); got != c.want {
			t.Errorf("%s: due is %v, want %v", c.name, got, c.want)
		}
	}
}

package badgerdb

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/persistence/internal/compactguard"
	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/internal/layout"
)

func commitPathStore(t *testing.T) *DB {
	t.Helper()
	s := &DB{dir: &datadir.Dir{}, logger: badgerLog{log: slog.New(slog.DiscardHandler)}}
	if err := s.Open(t.TempDir()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func commitPathSet(t *testing.T, s *DB, value string, sync func() error) error {
	t.Helper()
	txn := s.versions.write()
	defer txn.Discard()
	if err := txn.Set([]byte("k"), []byte(value)); err != nil {
		t.Fatal(err)
	}
	if sync == nil {
		return s.commit(txn, len(value))
	}
	return s.versions.commit(txn, sync)
}

func TestReadersSeeOnlyWhatIsSyncedAndDoNotWaitForIt(t *testing.T) {
	s := commitPathStore(t)
	want := func(when, value string) {
		t.Helper()
		if got, _, err := s.Get([]byte("k")); err != nil || string(got) != value {
			t.Errorf("%s: read %q, %v; want %q", when, got, err, value)
		}
	}
	err := commitPathSet(t, s, "one", func() error { want("during the sync", ""); return nil })
	if err != nil {
		t.Fatal(err)
	}
	want("after the sync", "one")
	failure := errors.New("EIO")
	if err := commitPathSet(t, s, "two", func() error { return failure }); !errors.Is(err, failure) {
		t.Fatalf("the commit ended with %v", err)
	}
	want("after a failed sync", "one")
}

func TestAnUncheckedBadgerSyncsItsOwnLog(t *testing.T) {
	if got := commitPathStore(t).db.Opts().SyncWrites; got == fsyncCoversMaps {
		t.Errorf("the checked Badger has SyncWrites %v", got)
	}
	defer func(checked func() bool) { compactguard.Checked = checked }(compactguard.Checked)
	compactguard.Checked = func() bool { return false }
	if !commitPathStore(t).db.Opts().SyncWrites {
		t.Error("an unchecked Badger leaves the sync to the store")
	}
}

// commitPathSteps counts the steps that it is told of.
type commitPathSteps int

func (n *commitPathSteps) Before(string, string) error { *n++; return nil }

func TestTheSyncFollowsBadgerToItsNextLog(t *testing.T) {
	if !fsyncCoversMaps {
		t.Skip("Badger syncs its own log on this system")
	}
	s := commitPathStore(t)
	var dirSyncs commitPathSteps
	s.wal.faults = &dirSyncs
	first, value := s.wal.id, string(make([]byte, layout.TxnBytes*9/10))
	for range 2*layout.MemtableBytes/len(value) + 4 {
		if err := commitPathSet(t, s, value, nil); err != nil {
			t.Fatal(err)
		}
		if _, newest, err := memtables(s.wal.dir); err != nil || s.wal.file.Name() != s.wal.path(newest) {
			t.Fatalf("synced %s, but Badger writes log %d (%v)", s.wal.file.Name(), newest, err)
		}
		if int(dirSyncs) != s.wal.id-first {
			t.Fatalf("the directory was synced %d times for %d new logs", dirSyncs, s.wal.id-first)
		}
	}
	if s.wal.id != first+2 {
		t.Errorf("went from log %d to %d, want two further", first, s.wal.id)
	}
}

func TestAFlushedMemtableIsDeletedByItsPinAndNotByBadgersFlusher(t *testing.T) {
	if !fsyncCoversMaps {
		t.Skip("Badger syncs its own log on this system")
	}
	synctest.Test(t, func(t *testing.T) {
		s := commitPathStore(t)
		first := s.wal.id
		s.pin.hold(s.versions)
		for s.wal.id == first {
			if err := commitPathSet(t, s, string(make([]byte, 256<<10)), nil); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
		if oldest, _, err := memtables(s.wal.dir); err != nil || oldest != first || len(s.db.Tables()) != 1 {
			t.Fatalf("after the flush: %d tables, oldest log %d (%v); want 1 and log %d", len(s.db.Tables()), oldest, err, first)
		}
		time.Sleep(pinFor)
		synctest.Wait()
		if oldest, _, err := memtables(s.wal.dir); err != nil || oldest == first {
			t.Errorf("log %d is still there after the pin has ended (%v)", first, err)
		}
	})
}

func TestAllocatingAheadChangesNoByteOfTheLog(t *testing.T) {
	path, want := filepath.Join(t.TempDir(), "00001.mem"), bytes.Repeat([]byte("entry"), walChunk)
	if err := os.WriteFile(path, want, 0o600); err != nil {
		t.Fatal(err)
	}
	w, err := openWAL(filepath.Dir(path), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer w.close()
	for ; w.written < 2*int64(len(want)); w.written += 1000 { // also past the end of the file
		w.allocate(1000)
	}
	if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, want) || w.allocated == 0 {
		t.Errorf("after allocating %d bytes: %v; the log is unchanged: %v", w.allocated, err, bytes.Equal(got, want))
	}
}

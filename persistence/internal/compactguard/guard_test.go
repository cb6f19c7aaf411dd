package compactguard

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	badger "github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"

	"github.com/sluicehq/sluice/internal/testing/tier"
)

type silent struct{}

func (silent) Errorf(string, ...any)   {}
func (silent) Warningf(string, ...any) {}
func (silent) Infof(string, ...any)    {}
func (silent) Debugf(string, ...any)   {}

// otherBadger passes debug lines on as another version of Badger might write them.
type otherBadger struct {
	*Guard
	debugf func(g *Guard, args ...any)
}

func (b otherBadger) Debugf(_ string, args ...any) { b.debugf(b.Guard, args...) }

func reworded(g *Guard, args ...any) { g.Debugf("in other words", args...) }
func removed(*Guard, ...any)         {}

func open(t *testing.T, dir string) (*badger.DB, *Guard) {
	t.Helper()
	return openWith(t, dir, nil)
}

func openWith(t *testing.T, dir string, debugf func(*Guard, ...any)) (*badger.DB, *Guard) {
	t.Helper()
	g, err := Watch(dir, silent{})
	if err != nil {
		t.Fatal(err)
	}
	var logger badger.Logger = g
	if debugf != nil {
		logger = otherBadger{g, debugf}
	}
	// Without compactors only Flatten compacts.
	db, err := badger.Open(badger.DefaultOptions(dir).WithLogger(logger).WithNumCompactors(0).WithNumLevelZeroTables(1).
		WithMemTableSize(8 << 20).WithValueLogFileSize(1 << 20).WithBlockCacheSize(1 << 20).WithEncryptionKey(make([]byte, 16)).WithIndexCacheSize(1 << 20))
	if err != nil {
		t.Fatal(err)
	}
	return db, g
}

func key(n int) []byte { return fmt.Append(nil, "key", n) }

// putAndClose flushes a table with key n, which overlaps the others.
func putAndClose(t *testing.T, db *badger.DB, n int) {
	t.Helper()
	if err := errors.Join(db.Update(func(txn *badger.Txn) error { return errors.Join(txn.Set(key(n), nil), txn.Set(key(0), nil)) }), db.Close()); err != nil {
		t.Fatal(err)
	}
}

func noFault(*testing.T, *badger.DB, *Guard) {}

// blockTable takes the name of the next table.
func blockTable(t *testing.T, db *badger.DB, _ *Guard) {
	last := uint64(0)
	for _, info := range db.Tables() {
		last = max(last, info.ID)
	}
	if err := os.WriteFile(table.NewFilename(last+1, db.Opts().Dir), []byte("taken"), 0o600); err != nil {
		t.Fatal(err)
	}
}

func failOneFsync(_ *testing.T, _ *badger.DB, g *Guard) {
	g.fsync = func(*os.File) error {
		g.fsync = (*os.File).Sync
		return syscall.EIO
	}
}

func TestAFailedCompactionLosesNoKey(t *testing.T) {
	for name, c := range map[string]struct {
		fault  func(*testing.T, *badger.DB, *Guard)
		want   error
		tables int
		debugf func(*Guard, ...any)
	}{
		"no fault":                        {noFault, nil, 2, nil},
		"its table cannot be created":     {blockTable, ErrLostTable, 4, nil},
		"the fsync of the MANIFEST fails": {failOneFsync, syscall.EIO, 4, nil},
		"no fault, a reworded log":        {noFault, nil, 2, reworded},
		"a lost table, a reworded log":    {blockTable, ErrLostTable, 4, reworded},
		"no fault, no log":                {noFault, errUncounted, 4, removed},
		"a lost table, no log":            {blockTable, errUncounted, 4, removed},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			defer Forget(dir)
			for n := range 3 {
				db, _ := open(t, dir)
				putAndClose(t, db, n)
			}
			db, g := openWith(t, dir, c.debugf)
			c.fault(t, db, g)
			for range 2 { // a failure is final
				if err := db.Flatten(1); !errors.Is(err, c.want) {
					t.Errorf("the compaction ends with %v, want %v", err, c.want)
				}
			}
			putAndClose(t, db, 3)

			db, _ = open(t, dir)
			if n := len(db.Tables()); n != c.tables {
				t.Errorf("%d tables, want %d", n, c.tables)
			}
			if err := db.Flatten(1); err != nil {
				t.Errorf("a compaction after the restart: %v", err)
			}
			txn := db.NewTransaction(false)
			for n := range 4 {
				if _, err := txn.Get(key(n)); err != nil {
					t.Errorf("%s: %v", key(n), err)
				}
			}
			txn.Discard()
			if err := db.Close(); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestAFlushWhoseFsyncFailsLeavesNoMissingTable(t *testing.T) {
	tier.Long(t) // Badger waits a second before it flushes again
	dir := t.TempDir()
	defer Forget(dir)
	db, g := open(t, dir)
	failOneFsync(t, db, g)
	putAndClose(t, db, 1)
	db, _ = open(t, dir)
	if err := errors.Join(db.View(func(txn *badger.Txn) error { _, err := txn.Get(key(1)); return err }), db.Close()); err != nil {
		t.Error(err)
	}
}

func TestADamagedManifestRefusesACompactionButNoFlush(t *testing.T) {
	for name, at := range map[string]int{"checksum": 12, "length": 11} { // of the first record
		dir := t.TempDir()
		for n := range 2 {
			db, _ := open(t, dir)
			putAndClose(t, db, n)
		}
		db, g := open(t, dir)
		manifest, err := os.ReadFile(g.path)
		if err != nil {
			t.Fatal(err)
		}
		manifest[at] ^= 1
		if err := os.WriteFile(g.path, manifest, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := db.Flatten(1); err == nil || len(db.Tables()) != 2 {
			t.Errorf("%s: the compaction ends with %v and %d tables, want it refused", name, err, len(db.Tables()))
		}
		putAndClose(t, db, 2)
		Forget(dir)
	}
}

func TestACrashBeforeTheUndoLosesNoKey(t *testing.T) {
	for name, c := range map[string]struct {
		fault              func(*testing.T, *badger.DB, *Guard)
		rewrite, afterUndo bool
	}{
		"a lost table":                       {fault: blockTable},
		"a lost table, a rewritten MANIFEST": {fault: blockTable, rewrite: true},
		"a sound compaction":                 {fault: noFault},
		"just after the undo":                {fault: failOneFsync, afterUndo: true},
	} {
		t.Run(name, func(t *testing.T) {
			tier.Medium(t)
			dir, crashed := t.TempDir(), t.TempDir()
			defer Forget(dir)
			defer Forget(crashed)
			for n := range 3 {
				db, _ := open(t, dir)
				putAndClose(t, db, n)
			}
			if c.rewrite {
				addDeletions(t, dir)
			}
			db, g := open(t, dir)
			c.fault(t, db, g)
			accepted, err := os.ReadFile(g.path)
			if err != nil {
				t.Fatal(err)
			}
			guarded := syncManifest
			syncManifest = func(f *os.File) (err error) {
				if syncManifest = guarded; c.afterUndo {
					err = guarded(f)
				}
				if c.rewrite {
					rewriteInstead(t, f, accepted)
				}
				return errors.Join(err, os.CopyFS(crashed, os.DirFS(dir)), errors.New("crashed"))
			}
			t.Log(db.Flatten(1), db.Close())

			for range 2 {
				db, _ = open(t, crashed)
				txn := db.NewTransaction(false)
				for n := range 3 {
					if _, err := txn.Get(key(n)); err != nil {
						t.Errorf("%s: %v", key(n), err)
					}
				}
				txn.Discard()
				if n, err := len(db.Tables()), db.Close(); n != 3 || err != nil {
					t.Errorf("%d tables and %v, want the 3 inputs", n, err)
				}
			}
		})
	}
}

// rewriteInstead takes the last change out of f, and replaces the file as Badger does after
// rewriteDeletions in one run.
func rewriteInstead(t *testing.T, f *os.File, accepted []byte) {
	m, _, err := replay(f)
	err = errors.Join(err, f.Truncate(int64(len(accepted))), os.Remove(f.Name()), os.WriteFile(f.Name(), accepted[:8], 0o600))
	rewritten, openErr := os.OpenFile(f.Name(), os.O_WRONLY|os.O_APPEND, 0)
	if err := errors.Join(err, openErr, appendRecord(rewritten, change{created: m.Tables}), rewritten.Close()); err != nil {
		t.Error(err)
	}
}

// addDeletions makes the MANIFEST one that Badger may rewrite.
func addDeletions(t *testing.T, dir string) {
	f, err := os.OpenFile(filepath.Join(dir, badger.ManifestFilename), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		t.Fatal(err)
	}
	many := tables{}
	for id := range uint64(rewriteDeletions) {
		many[1000+id] = badger.TableManifest{}
	}
	if err := errors.Join(appendRecord(f, change{created: many}), appendRecord(f, change{deleted: many}), f.Close()); err != nil {
		t.Fatal(err)
	}
}

package compactguard

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"

	badger "github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"

	"github.com/sluicehq/sluice/persistence/internal/space"
)

const (
	// The probe's keys fill several memtables. Each is its own value, and has about 3 kB.
	probeKeys, probeMemtableBytes = 64, 64 << 10
	// probeFreeBytes is ample for its files. Badger maps them, so a full disk would end the process.
	probeFreeBytes = 8 << 20
	// manifestMagic begins a MANIFEST, and ends in the version of Badger's format.
	manifestMagic = "Bdgr\x00\x00\x00\x08"
)

var probed atomic.Bool // with success

// CheckBadger returns an error unless this program's Badger is the checked one, or behaves as
// the store needs in a probe on a temporary directory.
func CheckBadger() error {
	if installHook() && Checked() || probed.Load() {
		return nil
	}
	err := errors.New("no temporary directory has room for it; set TMPDIR")
	for _, parent := range []string{os.TempDir(), "/dev/shm"} { // a container's root may be read-only
		dir, mkdirErr := os.MkdirTemp(parent, "sluice-probe")
		if _, free, _ := space.Statfs(dir); mkdirErr == nil && free >= probeFreeBytes {
			err = errors.Join(probe(dir), os.RemoveAll(dir))
			break
		}
		_ = os.Remove(dir)
	}
	if err != nil {
		return fmt.Errorf("the store could lose data with this program's Badger, which did not pass its probe: %w. Put \"replace %[2]s => %[2]s %[3]s\" in go.mod and build again",
			err, badgerModule, CheckedVersion)
	}
	probed.Store(true)
	return nil
}

// probe opens a Badger in dir for each step. Its keys must outlast them all.
func probe(dir string) error {
	defer Forget(dir)
	silent := badger.Options{}.WithLoggingLevel(badger.ERROR + 1).Logger
	o := badger.DefaultOptions(dir).WithNumCompactors(0).WithNumLevelZeroTables(1) // only Flatten compacts
	o = o.WithMemTableSize(probeMemtableBytes).WithValueThreshold(8 << 10).WithValueLogFileSize(1 << 20).WithBlockCacheSize(1 << 20).WithMetricsEnabled(false)
	for _, step := range []func(*badger.DB, *Guard) error{probeLog, probeLostTable, probeFailedFsync, probeCompaction, probeRead} {
		g, err := Watch(dir, silent)
		if err != nil {
			return err
		}
		db, err := badger.Open(o.WithLogger(g))
		if err != nil {
			return err
		}
		if err := errors.Join(step(db, g), db.Close()); err != nil {
			return err
		}
	}
	return nil
}

func probeKey(n int) []byte { return bytes.Repeat(fmt.Appendf(nil, "%03d", n), 1000) }

// probeLog follows the write-ahead log as the store's fsync does.
func probeLog(db *badger.DB, _ *Guard) error {
	path := func(id int) string { return filepath.Join(db.Opts().Dir, fmt.Sprintf("%05d.mem", id)) }
	for n, id := 0, 1; n < probeKeys; n += 2 {
		a, b := probeKey(n), probeKey(n+1)
		err := db.Update(func(txn *badger.Txn) error { return errors.Join(txn.Set(a, nil), txn.Set(b, nil)) })
		if _, err := os.Lstat(path(id + 1)); err == nil {
			id++
		}
		log, readErr := os.ReadFile(path(id))
		if !bytes.Contains(log, a) || !bytes.Contains(log, b) {
			return errors.Join(errors.New("a commit is not whole in the newest write-ahead log"), err, readErr)
		}
	}
	return nil
}

func probeLostTable(db *badger.DB, _ *Guard) error {
	var last uint64
	for _, t := range db.Tables() {
		last = max(last, t.ID)
	}
	if err := os.WriteFile(table.NewFilename(last+1, db.Opts().Dir), []byte("taken"), 0o600); err != nil || db.Flatten(1) == nil {
		return errors.Join(errors.New("a compaction that cannot write its table does not fail"), err)
	}
	return nil
}

func probeFailedFsync(db *badger.DB, g *Guard) error {
	g.fsync = func(*os.File) error { return os.ErrInvalid }
	if db.Flatten(1) == nil {
		return errors.New("a compaction that cannot fsync the MANIFEST does not fail")
	}
	return nil
}

func probeCompaction(db *badger.DB, g *Guard) error {
	if err := db.Flatten(1); err != nil {
		return err
	}
	if manifest, _ := os.ReadFile(g.path); bytes.HasPrefix(manifest, []byte(manifestMagic)) {
		if last, _, _ := lastChange(bytes.NewReader(manifest)); last.isCompaction() {
			return nil
		}
	}
	return errors.New("its MANIFEST has another format, or table ids do not ascend")
}

func probeRead(db *badger.DB, _ *Guard) error {
	txn := db.NewTransaction(false)
	defer txn.Discard()
	for n := range probeKeys {
		if _, err := txn.Get(probeKey(n)); err != nil {
			return fmt.Errorf("read after a failed compaction: %w", err)
		}
	}
	return nil
}

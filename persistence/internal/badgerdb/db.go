// Package badgerdb holds what the store knows of Badger: its options, files, versions and failures.
// No other package imports Badger, but for compactguard.
package badgerdb

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"
	"golang.org/x/sys/unix"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/internal/compactguard"
	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
)

// DB is the store's Badger. The invariants:
//
//   - There is one Txn at a time, and each has the next sequence number.
//   - Readers see a transaction only after its fsync, and never wait for one.
//   - An error that Badger only logs stops the store.
//   - Once Close has begun, reads fail with health.ErrClosed.
type DB struct {
	dir    *datadir.Dir
	health *health.State
	logger badgerLog
	db     *badger.DB // nil until Open
	// versions and wal are set with db.
	versions *versions
	wal      *wal
	pin      memtablePin // the committer's own

	sequence atomic.Uint64 // of the last transaction
	seqs     sequences     // belongs to the running transaction
}

// New opens nothing yet.
func New(dir *datadir.Dir, h *health.State) *DB {
	return &DB{dir: dir, health: h, logger: badgerLog{log: dir.Log, health: h}}
}

// Opened reports whether Open has succeeded.
func (s *DB) Opened() bool { return s.db != nil }

// Open opens the Badger in dir, which is a copy when the store is only checked.
func (s *DB) Open(dir string) (err error) {
	key, _ := badgerKey(s.dir, dir)
	s.logger.errors = make(chan string, 1)
	o, err := badgerOptions(dir, key, s.logger)
	if err != nil {
		return err
	}
	if !compactguard.Checked() { // no probe shows that the store's own fsync covers every write
		s.logger.log.Info("this program's Badger is not the checked version, so each commit is synced twice", "checked", compactguard.CheckedVersion)
	}
	db, err := badger.OpenManaged(o.WithSyncWrites(!fsyncCoversMaps || !compactguard.Checked()))
	if err != nil {
		return err
	}
	if s.wal, err = openWAL(dir, s.dir.Faults); err != nil {
		return errors.Join(err, db.Close())
	}
	s.db, s.versions = db, newVersions(db)
	return nil
}

// closeGrace is how long Badger may take to close after it has logged an error. It retries a
// flush after a second.
const closeGrace = 250 * time.Millisecond

// Close does not wait for a flush that fails, which Badger retries for ever. The write-ahead
// log then stays, as after a kill.
func (s *DB) Close() error {
	s.versions.close()
	s.pin.close()
	s.wal.close()
	select {
	case <-s.logger.errors: // an earlier failure may have passed
	default:
	}
	closed := make(chan error, 1)
	db := s.db
	task.Go(func(err error) { closed <- fmt.Errorf("close Badger: panic: %w", err) }, func() {
		err := db.Close()
		compactguard.Forget(db.Opts().Dir)
		closed <- err
	})
	select {
	case err := <-closed:
		return err
	case text := <-s.logger.errors:
		select {
		case err := <-closed:
			return err
		case <-time.After(closeGrace):
			return errors.New("badger: " + text)
		}
	}
}

// commit makes txn durable, and then visible. It adds at most so many bytes to the write-ahead log.
func (s *DB) commit(txn *badger.Txn, bytes int) error {
	return s.versions.commit(txn, func() error {
		if !fsyncCoversMaps {
			return nil
		}
		before := s.wal.id
		err := s.wal.sync(bytes)
		if s.wal.id != before {
			s.pin.hold(s.versions)
		}
		return err
	})
}

// Flush writes the memtable to a table and compacts level 0, while reads wait. Only the committer's
// goroutine may call it. It reports false while there is an earlier write-ahead log, whose replay could
// bring back what the compaction drops.
func (s *DB) Flush() bool {
	s.pin.close()
	if oldest, newest, err := memtables(s.dir.BadgerDir()); err != nil || oldest != newest {
		return false
	}
	// Badger has no call for just that, but does it to drop a prefix that has a key.
	if err := s.db.DropPrefix(keys.Flush); err != nil {
		s.health.Fail(fmt.Errorf("flush Badger: %w", err))
	}
	return !s.health.Stopped()
}

// openBadger opens a Badger that numbers and syncs its own transactions, outside a store.
func openBadger(dir string, key []byte, logger badgerLog) (*badger.DB, error) {
	o, err := badgerOptions(dir, key, logger)
	if err != nil {
		return nil, err
	}
	return badger.Open(o)
}

// badgerOptions are those that make Badger a store to rely on (DB.Open takes over the sync);
// each of them answers a hazard that was measured. key is nil without encryption.
func badgerOptions(dir string, key []byte, logger badgerLog) (badger.Options, error) {
	guard, err := compactguard.Watch(dir, logger)
	if err != nil {
		return badger.Options{}, err
	}
	o := badger.DefaultOptions(dir).
		WithSyncWrites(true).
		WithMemTableSize(layout.MemtableBytes).
		WithNumMemtables(2).
		WithBlockSize(layout.BlockBytes).
		WithValueThreshold(layout.ValueMax).
		WithValueLogFileSize(layout.ValueMax).
		WithNumCompactors(2).
		WithCompactL0OnClose(false). // a compaction skips what it cannot read, silently
		WithCompression(options.None).
		WithBlockCacheSize(0).
		WithIndexCacheSize(0).
		WithMetricsEnabled(false).
		WithDetectConflicts(false).
		WithNumVersionsToKeep(1).
		WithChecksumVerificationMode(options.OnTableAndBlockRead).
		WithVerifyValueChecksum(true).
		WithLogger(guard)
	o, err = withEncryption(o, key)
	if err != nil {
		return o, err
	}
	return deferCompaction(o), nil
}

// Stats describe the files of Badger. Those of memtables and value logs are
// sparse: what counts is what they take.
type Stats struct {
	Tables, Memtables                        int
	TableBytes, MemtableBytes, ValueLogBytes int64
}

// Stats measures Badger's files.
func (s *DB) Stats() (f Stats, err error) {
	files, err := os.ReadDir(s.dir.BadgerDir())
	for _, file := range files {
		f.add(s.dir.BadgerDir(), file.Name())
	}
	return f, err
}

func (b *Stats) add(dir, name string) {
	var st unix.Stat_t
	if unix.Stat(filepath.Join(dir, name), &st) != nil {
		return
	}
	const block = 512 // bytes, whatever the file system's own are
	size := st.Blocks * block
	switch {
	case strings.HasSuffix(name, ".sst"):
		b.Tables++
		b.TableBytes += size
	case strings.HasSuffix(name, ".mem"):
		b.Memtables++
		b.MemtableBytes += size
	case strings.HasSuffix(name, ".vlog"):
		b.ValueLogBytes += size
	}
}

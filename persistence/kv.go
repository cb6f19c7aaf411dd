package persistence

import (
	"errors"
	"fmt"
	"time"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/internal/compactguard"
	"github.com/sluicehq/sluice/persistence/record"
)

// kvStore opens and reads Badger. It sees only what is committed; the committer writes.
type kvStore struct {
	dir    *dataDir
	health *health
	logger badgerLog
	db     *badger.DB // nil until open
	// versions and wal are set with db.
	versions *versions
	wal      *wal
	pin      memtablePin // the committer's own
}

// open opens the Badger in dir, which is a copy when the store is only checked.
func (s *kvStore) open(dir string) (err error) {
	key, _ := s.dir.badgerKey(dir)
	s.logger.errors = make(chan string, 1)
	o, err := badgerOptions(dir, key, s.logger)
	if err != nil {
		return err
	}
	db, err := badger.OpenManaged(o.WithSyncWrites(!fsyncCoversMaps))
	if err != nil {
		return err
	}
	if s.wal, err = openWAL(dir, s.dir.opt.Faults); err != nil {
		return errors.Join(err, db.Close())
	}
	s.db, s.versions = db, newVersions(db)
	return nil
}

// closeGrace is how long Badger may take to close after it has logged an error. It retries a
// flush after a second.
const closeGrace = 250 * time.Millisecond

// close does not wait for a flush that fails, which Badger retries for ever. The write-ahead
// log then stays, as after a kill.
func (s *kvStore) close() error {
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
func (s *kvStore) commit(txn *badger.Txn, bytes int) error {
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

// flush writes the memtable to a table and compacts level 0, while reads wait. Only the committer's
// goroutine may call it. It reports false while there is an earlier write-ahead log, whose replay could
// bring back what the compaction drops.
func (s *kvStore) flush() bool {
	s.pin.close()
	if oldest, newest, err := memtables(s.dir.badgerDir()); err != nil || oldest != newest {
		return false
	}
	// Badger has no call for just that, but does it to drop a prefix that has a key.
	if err := s.db.DropPrefix(keyFlush); err != nil {
		s.health.fail(fmt.Errorf("flush Badger: %w", err))
	}
	return !s.health.stopped()
}

// openBadger opens a Badger that numbers and syncs its own transactions, outside a store.
func openBadger(dir string, key []byte, logger badgerLog) (*badger.DB, error) {
	o, err := badgerOptions(dir, key, logger)
	if err != nil {
		return nil, err
	}
	return badger.Open(o)
}

// badgerOptions are those that make Badger a store to rely on (kvStore.open takes over the sync);
// each of them answers a hazard that was measured. key is nil without encryption.
func badgerOptions(dir string, key []byte, logger badgerLog) (badger.Options, error) {
	guard, err := compactguard.Watch(dir, logger)
	if err != nil {
		return badger.Options{}, err
	}
	o := badger.DefaultOptions(dir).
		WithSyncWrites(true).
		WithMemTableSize(memtableBytes).
		WithNumMemtables(2).
		WithBlockSize(blockBytes).
		WithValueThreshold(valueMax).
		WithValueLogFileSize(valueMax).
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

func (s *kvStore) get(key []byte) (value []byte, ok bool, err error) {
	txn := s.versions.read()
	defer txn.close()
	item, err := txn.Get(key)
	if errors.Is(err, badger.ErrKeyNotFound) {
		return nil, false, nil
	}
	if err == nil {
		value, err = item.ValueCopy(nil)
	}
	if err != nil {
		return nil, false, fmt.Errorf("get %x: %w", key, err)
	}
	return value, true, nil
}

// offset returns the offset that is stored under key, or 0.
func (s *kvStore) offset(key []byte) (record.Offset, error) {
	v, ok, err := s.get(key)
	if !ok {
		return 0, err
	}
	return offsetOf(v), nil
}

// scan begins at from, which has the prefix.
func (s *kvStore) scan(prefix, from []byte, fn func(key, value []byte) error) error {
	txn := s.versions.read()
	defer txn.close()
	return txn.scan(prefix, from, fn)
}

// find gives fn the value of key k.
func (s *kvStore) find(k []byte, fn func(k, v []byte) error) error {
	txn := s.versions.read()
	defer txn.close()
	item, err := txn.Get(k)
	if err != nil {
		return err
	}
	return item.Value(func(v []byte) error { return fn(k, v) })
}

// lastKey finds the greatest key with the prefix; nil if there is none.
func (s *kvStore) lastKey(prefix []byte) (key, value []byte, err error) {
	to := append(append([]byte(nil), prefix...), 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff)
	return s.lastKeyTo(prefix, to)
}

// lastKeyTo finds the greatest key with the prefix that is not above to.
func (s *kvStore) lastKeyTo(prefix, to []byte) (key, value []byte, err error) {
	txn := s.versions.read()
	defer txn.close()
	return txn.lastKeyTo(prefix, to)
}

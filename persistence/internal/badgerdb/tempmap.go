package badgerdb

import (
	"crypto/rand"
	"errors"
	"iter"
	"os"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"
)

// TempMap is a sorted map on disk for small entries that can be made again. It is no part of a store,
// is never fsynced, and is not opened a second time.
type TempMap struct {
	db  *badger.DB
	dir string
}

const tempMemtableBytes = 16 << 20

// TempMapReserveBytes must be free before each Put, for memtables and a compaction. Badger maps its
// files, so a full disk would end the process.
const TempMapReserveBytes = 8 * tempMemtableBytes

// NewTempMap replaces dir. The key of an encrypted one is in memory only.
func NewTempMap(dir string, encrypted bool) (*TempMap, error) {
	if err := errors.Join(os.RemoveAll(dir), os.MkdirAll(dir, 0o700)); err != nil {
		return nil, err
	}
	o := badger.DefaultOptions(dir).WithLogger(nil).WithMetricsEnabled(false).WithDetectConflicts(false).
		WithMemTableSize(tempMemtableBytes).WithNumMemtables(2).WithNumCompactors(2).
		WithBaseTableSize(tempMemtableBytes / 2).WithBaseLevelSize(4 * tempMemtableBytes).
		WithValueThreshold(1 << 10).WithValueLogFileSize(1 << 20).
		WithCompression(options.None).WithBlockCacheSize(0) // the page cache serves reads
	if encrypted {
		key := make([]byte, 32)
		_, _ = rand.Read(key) // it never fails
		o = o.WithEncryptionKey(key).WithBlockCacheSize(tempMemtableBytes).WithIndexCacheSize(4 * tempMemtableBytes)
	}
	db, err := badger.Open(o)
	if err != nil {
		return nil, err
	}
	return &TempMap{db, dir}, nil
}

// Put takes over the keys and values. After an error any of them may be stored.
func (s *TempMap) Put(entries iter.Seq2[[]byte, []byte]) error {
	batch := s.db.NewWriteBatch()
	defer batch.Cancel()
	for key, value := range entries {
		if err := batch.Set(key, value); err != nil {
			return err
		}
	}
	return batch.Flush()
}

// DropPrefix deletes the keys that begin so.
func (s *TempMap) DropPrefix(prefix []byte) error { return s.db.DropPrefix(prefix) }

// Close removes the directory.
func (s *TempMap) Close() error { return errors.Join(s.db.Close(), os.RemoveAll(s.dir)) }

// TempMapReader sees a TempMap as it was. A value is valid during its visit.
type TempMapReader struct{ txn *badger.Txn }

// Read returns a reader, which must be closed.
func (s *TempMap) Read() TempMapReader { return TempMapReader{s.db.NewTransaction(false)} }

// Get visits the value of a key, if it has one.
func (r TempMapReader) Get(key []byte, visit func(value []byte) error) error {
	item, err := r.txn.Get(key)
	if errors.Is(err, badger.ErrKeyNotFound) {
		return nil
	} else if err != nil {
		return err
	}
	return item.Value(visit)
}

// Close ends the reader.
func (r TempMapReader) Close() { r.txn.Discard() }

package upsert

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/spool"
)

// Index is the Badger database that all Views of a sink share. It lasts for one run of the sink, so
// it needs no fsync and is never older than it claims. One goroutine at a time uses it and its Views.
type Index struct {
	dir    spool.Dir
	db     *badger.DB // nil until a View needs it
	spaces uint32     // given out so far
}

// NewIndex touches no disk yet.
func NewIndex(dir spool.Dir) *Index { return &Index{dir: dir} }

const (
	memtableBytes = 16 << 20
	// reserveBytes covers memtables and a compaction. Badger maps its files, so a full disk would end the process.
	reserveBytes = 8 * memtableBytes
	// chunkEntries are written together and sorted, which a memtable takes faster.
	chunkEntries = 65_536
)

func (x *Index) path() string { return filepath.Join(x.dir.Path, "index") }

func (x *Index) open() error {
	if x.db != nil {
		return nil
	}
	if err := errors.Join(os.RemoveAll(x.path()), os.MkdirAll(x.path(), 0o700), x.dir.Reserve(reserveBytes)); err != nil {
		return err
	}
	o := badger.DefaultOptions(x.path()).WithLogger(nil).WithMetricsEnabled(false).WithDetectConflicts(false).
		WithMemTableSize(memtableBytes).WithNumMemtables(2).WithNumCompactors(2).
		WithBaseTableSize(memtableBytes / 2).WithBaseLevelSize(4 * memtableBytes).
		WithValueThreshold(1 << 10).WithValueLogFileSize(1 << 20).
		WithCompression(options.None).WithBlockCacheSize(0) // hashes do not compress, and the page cache serves reads
	if x.dir.Cipher != nil {
		key := make([]byte, 32)
		rand.Read(key)
		o = o.WithEncryptionKey(key).WithBlockCacheSize(memtableBytes).WithIndexCacheSize(4 * memtableBytes)
	}
	db, err := badger.Open(o)
	x.db = db
	return err
}

// Close removes the index from the disk.
func (x *Index) Close() error {
	if x.db == nil {
		return nil
	}
	err := x.db.Close()
	x.db = nil
	return errors.Join(err, os.RemoveAll(x.path()))
}

// space is a map from Key to entry within an Index.
type space struct {
	index  *Index
	prefix [4]byte
}

// entry is the latest that is known of a key: its row, or only its order if that is a deletion.
type entry struct {
	file     uint32 // see View.byNumber
	position int64
	order    rows.Order
}

func (x *Index) newSpace() (*space, error) {
	if err := x.open(); err != nil {
		return nil, fmt.Errorf("create the key index in %s: %w", x.path(), err)
	}
	x.spaces++
	s := &space{index: x}
	binary.BigEndian.PutUint32(s.prefix[:], x.spaces)
	return s, nil
}

func (s *space) drop() error { return s.index.db.DropPrefix(s.prefix[:]) }

func (s *space) keyOf(key Key) []byte {
	return append(append(make([]byte, 0, len(s.prefix)+len(key)), s.prefix[:]...), key[:]...)
}

type keyedEntry struct {
	key Key
	entry
}

// fill stores what from puts; of two entries for a key, the later. After an error any part may be stored.
func (s *space) fill(from func(put func(Key, entry) error) error) error {
	var chunk []keyedEntry
	err := from(func(key Key, e entry) (err error) {
		if chunk = append(chunk, keyedEntry{key, e}); len(chunk) == chunkEntries {
			err, chunk = s.store(chunk), chunk[:0]
		}
		return err
	})
	if err != nil {
		return err
	}
	return s.store(chunk)
}

func (s *space) store(chunk []keyedEntry) error {
	if err := s.index.dir.Reserve(reserveBytes); err != nil {
		return err
	}
	order := orderOfKeys(len(chunk), func(i int32) Key { return chunk[i].key })
	batch := s.index.db.NewWriteBatch()
	defer batch.Cancel()
	for _, i := range order {
		e := &chunk[i]
		value := binary.AppendUvarint(make([]byte, 0, 48), uint64(e.file))
		if err := batch.Set(s.keyOf(e.key), appendOrder(binary.AppendUvarint(value, uint64(e.position)), e.order)); err != nil {
			return err
		}
	}
	return batch.Flush()
}

var errDamagedEntry = errors.New("the key index is damaged; check the node's disk")

func decodeEntry(item *badger.Item) (e entry, _ error) {
	err := item.Value(func(value []byte) error {
		file, a := binary.Uvarint(value)
		position, b := binary.Uvarint(value[max(a, 0):])
		if a <= 0 || b <= 0 {
			return errDamagedEntry
		}
		order, _, ok := cutOrder(value[a+b:])
		if e = (entry{uint32(file), int64(position), order}); !ok {
			return errDamagedEntry
		}
		return nil
	})
	return e, err
}

func (s *space) get(txn *badger.Txn, key Key) (_ entry, found bool, _ error) {
	item, err := txn.Get(s.keyOf(key))
	if errors.Is(err, badger.ErrKeyNotFound) {
		return entry{}, false, nil
	} else if err != nil {
		return entry{}, false, err
	}
	e, err := decodeEntry(item)
	return e, true, err
}

func (s *space) each(txn *badger.Txn, visit func(entry)) error {
	it := txn.NewIterator(badger.IteratorOptions{Prefix: s.prefix[:]})
	defer it.Close()
	for it.Rewind(); it.Valid(); it.Next() {
		e, err := decodeEntry(it.Item())
		if err != nil {
			return err
		}
		visit(e)
	}
	return nil
}

package upsert

import (
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/spool"
	"github.com/sluicehq/sluice/persistence"
)

// Index is the Badger database that all Views of a sink share. It lasts for one run of the sink, so
// it needs no fsync and is never older than it claims. One goroutine at a time uses it and its Views.
type Index struct {
	dir    spool.Dir
	db     *persistence.TempMap // nil until a View needs it
	spaces uint32               // given out so far
}

// NewIndex touches no disk yet.
func NewIndex(dir spool.Dir) *Index { return &Index{dir: dir} }

// chunkEntries are written together and sorted, which a memtable takes faster.
const chunkEntries = 65_536

func (x *Index) path() string { return filepath.Join(x.dir.Path, "index") }

func (x *Index) open() (err error) {
	if x.db != nil {
		return nil
	}
	if err := x.dir.Reserve(persistence.TempMapReserveBytes); err != nil {
		return err
	}
	x.db, err = persistence.NewTempMap(x.path(), x.dir.Cipher != nil)
	return err
}

// Close removes the index from the disk.
func (x *Index) Close() error {
	if x.db == nil {
		return nil
	}
	err := x.db.Close()
	x.db = nil
	return err
}

// space is a map from Key to entry within an Index.
type space struct {
	index  *Index
	prefix [4]byte
}

// entry is the latest that is known of a key: its row, or only its order if that is a deletion.
type entry struct {
	file     uint32 // see View.byNumber; 0 for a deletion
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
	if err := s.index.dir.Reserve(persistence.TempMapReserveBytes); err != nil {
		return err
	}
	return s.index.db.Put(func(yield func(key, value []byte) bool) {
		for _, i := range orderOfKeys(len(chunk), func(i int32) Key { return chunk[i].key }) {
			if !yield(s.keyOf(chunk[i].key), chunk[i].encode()) {
				return
			}
		}
	})
}

func (e entry) encode() []byte {
	value := binary.AppendUvarint(make([]byte, 0, 48), uint64(e.file))
	return appendOrder(binary.AppendUvarint(value, uint64(e.position)), e.order)
}

var errDamagedEntry = errors.New("the key index is damaged; check the node's disk")

func decodeEntry(value []byte) (entry, error) {
	file, a := binary.Uvarint(value)
	position, b := binary.Uvarint(value[max(a, 0):])
	if a <= 0 || b <= 0 {
		return entry{}, errDamagedEntry
	}
	order, _, ok := cutOrder(value[a+b:])
	if !ok {
		return entry{}, errDamagedEntry
	}
	return entry{uint32(file), int64(position), order}, nil
}

func (s *space) get(reader persistence.TempMapReader, key Key) (e entry, found bool, err error) {
	err = reader.Get(s.keyOf(key), func(value []byte) (err error) {
		e, err = decodeEntry(value)
		found = err == nil
		return err
	})
	return e, found, err
}

package upsert

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/spool"
	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
	"github.com/sluicehq/sluice/internal/schema/datum"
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

// keyColumns are those that the index is made of.
var keyColumns = []iceberg.NestedField{
	{Name: rows.KeyColumn, Type: iceberg.PrimitiveTypes.String},
	{Name: rows.PartitionColumn, Type: iceberg.PrimitiveTypes.Int64},
	{Name: rows.OffsetColumn, Type: iceberg.PrimitiveTypes.Int64},
	{Name: rows.TimestampColumn, Type: iceberg.PrimitiveTypes.TimestampTz},
	{Name: rows.SourceMsColumn, Type: iceberg.PrimitiveTypes.Int64},
	{Name: rows.SourcePositionColumn, Type: iceberg.PrimitiveTypes.Int64},
}

// originColumns are those by which a late change finds the rows that have left its key.
var originColumns = []iceberg.NestedField{keyColumns[0], {Name: rows.FilledColumn, Type: iceberg.PrimitiveTypes.String}}

// sourceColumns are those by which a truncation finds its rows.
var sourceColumns = append([]iceberg.NestedField{{Name: rows.SourceTableColumn, Type: iceberg.PrimitiveTypes.String}}, keyColumns...)

// projection returns the schema with which to read record columns from the files of t.
func projection(t *catalog.Table, columns []iceberg.NestedField) (*parquet.Schema, error) {
	fields := make([]iceberg.NestedField, len(columns))
	for i, column := range columns {
		column.ID = t.LastColumnID + 1 + i // which no file of t has, so it is null
		own, ok := t.Schema().FindFieldByName(column.Name)
		if column.Name == rows.SourceTableColumn { // it may be renamed, or a field of the rows may have had the name first
			id, err := rows.RecordColumnID(t.Properties, column.Name)
			if err != nil {
				return nil, err
			}
			own, ok = t.Schema().FindFieldByID(id)
			ok = ok && own.Type.Equals(column.Type)
		}
		if ok {
			column.ID = own.ID
		}
		fields[i] = column
	}
	return datafile.SchemaOf(iceberg.NewSchema(0, fields...))
}

// cutText reads a nullable string, and returns nil for null.
func cutText(row []byte) (text, rest []byte) {
	if row[0] == datum.NullBranch {
		return nil, row[1:]
	}
	length, rest := datum.CutLong(row[1:])
	return rest[:length], rest[length:]
}

// scanLive visits the rows of t that are not deleted.
func (v *View) scanLive(ctx context.Context, t *catalog.Table, columns []iceberg.NestedField, what string, visit func(f *file, position int64, row []byte)) error {
	schema, err := projection(t, columns)
	if err != nil {
		return err
	}
	for location, f := range v.byLocation {
		isLive := func(position int64) bool { return !v.deleted.Has(location, position) }
		err := datafile.Read(ctx, t.Files, f.DataFile, schema, isLive, func(position int64, row []byte) error {
			visit(f, position, row)
			return nil
		})
		if err != nil {
			return fmt.Errorf("find the rows that %s: %w", what, err)
		}
	}
	return nil
}

// scanOrigins visits the live rows of t that have origins.
func (v *View) scanOrigins(ctx context.Context, t *catalog.Table, visit func(Key, map[int]rows.Origin)) error {
	return v.scanLive(ctx, t, originColumns, "a late change corrects", func(_ *file, _ int64, row []byte) {
		key, rest := cutText(row)
		text, _ := cutText(rest)
		if key != nil && text != nil {
			visit(KeyOf(key), rows.ParseOrigins(text))
		}
	})
}

// scanSources visits the live rows of t that have a key.
func (v *View) scanSources(ctx context.Context, t *catalog.Table, visit func(f *file, position int64, key, source []byte, order rows.Order)) error {
	return v.scanLive(ctx, t, sourceColumns, "a TRUNCATE removes", func(f *file, position int64, row []byte) {
		source, rest := cutText(row)
		if key, rest := cutText(rest); key != nil {
			visit(f, position, key, source, orderOf(rest))
		}
	})
}

// scanKeys visits the wanted rows of a data file that have a key, and counts those that have none.
func scanKeys(ctx context.Context, t *catalog.Table, f iceberg.DataFile, wanted func(int64) bool, visit func(Key, int64, rows.Order) error) (keyless int64, _ error) {
	schema, err := projection(t, keyColumns)
	if err != nil {
		return 0, err
	}
	err = datafile.Read(ctx, t.Files, f, schema, wanted, func(position int64, row []byte) error {
		key, rest := cutText(row)
		if key == nil {
			keyless++
			return nil
		}
		return visit(KeyOf(key), position, orderOf(rest))
	})
	if err != nil {
		return 0, fmt.Errorf("read the keys of %s: %w", f.FilePath(), err)
	}
	return keyless, nil
}

// orderOf reads the keyColumns after the first.
func orderOf(row []byte) rows.Order {
	next := func() (n int64) {
		if branch := row[0]; branch == datum.NullBranch {
			row = row[1:]
		} else {
			n, row = datum.CutLong(row[1:])
		}
		return n
	}
	return rows.Order{Partition: int32(next()), Offset: next(), TimestampMs: next() / 1000, SourceMs: next(), SourcePosition: next()}
}

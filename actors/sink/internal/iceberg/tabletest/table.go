// Package tabletest gives tests an Iceberg table in a directory. The tests of datafile, snapshot,
// spool and storage are here too, so that Iceberg is linked once for all of them.
package tabletest

import (
	"encoding/binary"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/snapshot"
	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
)

// ID is the first column of every table here.
var ID = iceberg.NestedField{ID: 1, Name: "id", Type: iceberg.PrimitiveTypes.Int64}

// Table is the newest version of a table. Its methods fail the test on an error.
type Table struct {
	*catalog.Table
	Catalog catalog.Catalog
	Target  datafile.Target
	ids     *parquet.Schema
	tb      testing.TB
}

// New creates a table with the column ID and others, which stay null.
func New(tb testing.TB, spec iceberg.PartitionSpec, others ...iceberg.NestedField) *Table {
	tb.Helper()
	dir := tb.TempDir()
	c, err := catalog.Open(catalog.Config{Warehouse: dir})
	check(tb, err)
	defer c.Close()
	_, err = c.Create(tb.Context(), "t", iceberg.NewSchema(0, append([]iceberg.NestedField{ID}, others...)...), spec, nil)
	check(tb, err)
	return Open(tb, dir, "t")
}

// Open loads a table.
func Open(tb testing.TB, warehouse, name string) *Table {
	tb.Helper()
	c, err := catalog.Open(catalog.Config{Warehouse: warehouse})
	check(tb, err)
	tb.Cleanup(c.Close)
	t := &Table{Catalog: c, tb: tb}
	t.Table, err = c.Load(tb.Context(), name)
	check(tb, err)
	t.ids, err = datafile.SchemaOf(iceberg.NewSchema(0, ID))
	check(tb, err)
	dir := tb.TempDir()
	t.Target = datafile.Target{
		Files: t.Files, Namer: datafile.Namer{Location: t.Location, Prefix: "sluice-test-"},
		Scratch: func() (datafile.Scratch, error) { return os.CreateTemp(dir, "") },
	}
	return t
}

func check(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}

// Write makes a data file of the default spec, which has only the column ID.
func (t *Table) Write(partition map[int]any, ids ...int64) iceberg.DataFile {
	t.tb.Helper()
	w, err := datafile.NewWriter(t.Target, t.ids, t.Spec(t.DefaultSpecID), partition)
	check(t.tb, err)
	for _, id := range ids {
		check(t.tb, w.Write(binary.AppendVarint([]byte{2}, id)))
	}
	f, err := w.Finish(t.tb.Context())
	check(t.tb, err)
	return f
}

// Append commits a file from Write.
func (t *Table) Append(partition map[int]any, ids ...int64) iceberg.DataFile {
	t.tb.Helper()
	f := t.Write(partition, ids...)
	t.Commit(snapshot.Edit{Operation: "append", Add: []iceberg.DataFile{f}, MergeManifests: true})
	return f
}

// Delete commits a delete file for each data file that has one of the ids.
func (t *Table) Delete(ids ...int64) {
	t.tb.Helper()
	edit := snapshot.Edit{Operation: "delete", MergeManifests: true}
	data, _ := t.Live()
	for _, f := range data {
		deletes := datafile.Deletes{}
		for position, id := range t.read(f) {
			if slices.Contains(ids, id) {
				deletes.Add(f.FilePath(), int64(position))
			}
		}
		if deletes.Len() > 0 {
			file, err := datafile.WriteDeletes(t.tb.Context(), t.Target, t.Spec(int(f.SpecID())), f.Partition(), deletes)
			check(t.tb, err)
			edit.Add = append(edit.Add, file)
		}
	}
	t.Commit(edit)
}

// Commit builds and commits a snapshot, with a new id unless the edit has one.
func (t *Table) Commit(edit snapshot.Edit) {
	t.tb.Helper()
	if edit.ID == 0 {
		edit.ID = snapshot.NewID()
	}
	s, err := snapshot.Build(t.tb.Context(), t.Table, t.Target.Namer, edit, time.Now())
	check(t.tb, err)
	t.Change(catalog.Change{Snapshot: s})
}

// Change commits any change.
func (t *Table) Change(change catalog.Change) {
	t.tb.Helper()
	changed, err := t.Catalog.Commit(t.tb.Context(), t.Table, change)
	check(t.tb, err)
	t.Table = changed
}

// Live lists the files.
func (t *Table) Live() (data, deletes []iceberg.DataFile) {
	t.tb.Helper()
	data, deletes, err := new(snapshot.Lister).Live(t.tb.Context(), t.Table)
	check(t.tb, err)
	return data, deletes
}

// IDs are those of the rows that are not deleted, in ascending order.
func (t *Table) IDs() (ids []int64) {
	t.tb.Helper()
	data, deletes := t.Live()
	deleted, err := datafile.ReadDeletes(t.tb.Context(), t.Files, deletes)
	check(t.tb, err)
	for _, f := range data {
		for position, id := range t.read(f) {
			if !deleted.Has(f.FilePath(), int64(position)) {
				ids = append(ids, id)
			}
		}
	}
	slices.Sort(ids)
	return ids
}

func (t *Table) read(f iceberg.DataFile) (ids []int64) {
	t.tb.Helper()
	check(t.tb, datafile.Read(t.tb.Context(), t.Files, f, t.ids, nil, func(_ int64, row []byte) error {
		id, _ := binary.Varint(row[1:])
		ids = append(ids, id)
		return nil
	}))
	return ids
}

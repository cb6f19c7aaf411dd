// Package icebergtest reads a table that the iceberg sink has written to a directory, for tests
// that run without peers. It shares only iceberg-go with the sink, and knows only flat columns.
package icebergtest

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/internal/testing/parquettest"
)

// Table is one version of a table. A writer may remove its files, so a test repeats a read that fails.
type Table struct {
	Location  string
	Schemas   []*iceberg.Schema
	SchemaID  int   `json:"current-schema-id"`
	HeadID    int64 `json:"current-snapshot-id"`
	Snapshots []Snapshot

	dir string // which may be a copy of Location
}

// Snapshot is the state after a commit.
type Snapshot struct {
	ID           int64  `json:"snapshot-id"`
	ManifestList string `json:"manifest-list"`
	Summary      map[string]string
}

// Row has the text of each value by its column's name. It lacks nulls and empty strings.
type Row map[string]string

// Load returns the version that version-hint.text names, as DuckDB and pyiceberg do.
func Load(dir string) (*Table, error) {
	version, err := os.ReadFile(filepath.Join(dir, "metadata", "version-hint.text"))
	if err != nil {
		return nil, err
	}
	text, err := os.ReadFile(filepath.Join(dir, "metadata", "v"+string(version)+".metadata.json"))
	if err != nil {
		return nil, err
	}
	table := &Table{dir: dir}
	return table, json.Unmarshal(text, table)
}

// Rows returns the current rows of the table in dir.
func Rows(t testing.TB, dir string) ([]Row, error) {
	table, err := Load(dir)
	if err != nil {
		return nil, err
	}
	entries, err := table.entries(table.Head())
	if err != nil {
		return nil, err
	}
	deleted, err := table.deletes(t, entries)
	if err != nil {
		return nil, err
	}
	var rows []Row
	for _, e := range entries {
		if e.DataFile().ContentType() != iceberg.EntryContentData {
			continue
		}
		all, err := table.read(t, e.DataFile(), table.schema())
		if err != nil {
			return nil, err
		}
		for position, row := range all {
			// A delete applies only to files that are no newer than itself.
			if sequence, found := deleted[[2]string{e.DataFile().FilePath(), fmt.Sprint(position)}]; !found || sequence < e.SequenceNum() {
				rows = append(rows, row)
			}
		}
	}
	return rows, nil
}

// Head is the current snapshot, or the zero value.
func (tb *Table) Head() Snapshot {
	if at := slices.IndexFunc(tb.Snapshots, func(s Snapshot) bool { return s.ID == tb.HeadID }); at >= 0 {
		return tb.Snapshots[at]
	}
	return Snapshot{}
}

// Usage counts a table's files.
type Usage struct {
	Live     int // the data and delete files of the head
	Versions int // of metadata.json
	Unused   int // the other files that no snapshot needs, and that are not recent
}

// Usage fails if a file is missing that some snapshot needs. A file is recent if it was written after that time.
func (tb *Table) Usage(recent time.Time) (u Usage, _ error) {
	needed := map[string]bool{filepath.Join(tb.dir, "metadata", "version-hint.text"): true}
	for _, s := range tb.Snapshots {
		manifests, manifestErr := tb.manifests(s)
		entries, err := tb.entries(s)
		if err = errors.Join(manifestErr, err); err != nil {
			return u, err
		}
		needed[tb.path(s.ManifestList)] = true
		for _, m := range manifests {
			needed[tb.path(m.FilePath())] = true
		}
		for _, e := range entries {
			needed[tb.path(e.DataFile().FilePath())] = true
		}
		if s.ID == tb.HeadID {
			u.Live = len(entries)
		}
	}
	err := filepath.WalkDir(tb.dir, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || entry.IsDir():
		case strings.HasSuffix(path, ".metadata.json"):
			u.Versions++
		case !needed[path]:
			if info, err := entry.Info(); err == nil && !info.ModTime().After(recent) {
				u.Unused++
			}
		}
		delete(needed, path)
		return err
	})
	for path := range needed {
		err = errors.Join(err, fmt.Errorf("a snapshot needs %s, which is missing", path))
	}
	return u, err
}

func (tb *Table) schema() *iceberg.Schema {
	return tb.Schemas[slices.IndexFunc(tb.Schemas, func(s *iceberg.Schema) bool { return s.ID == tb.SchemaID })]
}

func (tb *Table) path(location string) string {
	return filepath.Join(tb.dir, strings.TrimPrefix(location, tb.Location))
}

func (tb *Table) manifests(s Snapshot) ([]iceberg.ManifestFile, error) {
	if s.ManifestList == "" {
		return nil, nil
	}
	list, err := os.ReadFile(tb.path(s.ManifestList))
	if err != nil {
		return nil, err
	}
	return iceberg.ReadManifestList(bytes.NewReader(list))
}

func (tb *Table) entries(s Snapshot) (all []iceberg.ManifestEntry, _ error) {
	manifests, err := tb.manifests(s)
	for _, m := range manifests {
		data, err := os.ReadFile(tb.path(m.FilePath()))
		if err != nil {
			return nil, err
		}
		entries, err := iceberg.ReadManifest(m, bytes.NewReader(data), true)
		if err != nil {
			return nil, err
		}
		all = append(all, entries...)
	}
	return all, err
}

// deletes returns the newest sequence number of the deletes of each file and position.
func (tb *Table) deletes(t testing.TB, entries []iceberg.ManifestEntry) (map[[2]string]int64, error) {
	deleted := map[[2]string]int64{}
	for _, e := range entries {
		if e.DataFile().ContentType() != iceberg.EntryContentPosDeletes {
			continue
		}
		rows, err := tb.read(t, e.DataFile(), iceberg.PositionalDeleteSchema)
		if err != nil {
			return nil, err
		}
		for _, row := range rows {
			at := [2]string{row["file_path"], row["pos"]}
			deleted[at] = max(deleted[at], e.SequenceNum())
		}
	}
	return deleted, nil
}

func (tb *Table) read(t testing.TB, f iceberg.DataFile, schema *iceberg.Schema) ([]Row, error) {
	data, err := os.ReadFile(tb.path(f.FilePath()))
	if err != nil {
		return nil, err
	}
	file := parquettest.Read(t, data)
	if int64(file.Rows) != f.Count() || int64(len(data)) != f.FileSizeBytes() {
		t.Errorf("%s has %d rows in %d bytes, and its manifest says %d in %d", f.FilePath(), file.Rows, len(data), f.Count(), f.FileSizeBytes())
	}
	rows := make([]Row, file.Rows)
	for i := range rows {
		rows[i] = Row{}
		for _, column := range file.Columns {
			if name, found := schema.FindColumnName(column.FieldID); found && column.Entries[i].Value != "" {
				rows[i][name] = Text(column, i)
			}
		}
	}
	return rows, nil
}

// The physical types of Parquet.
const parquetInt32, parquetInt64, parquetDouble = 1, 2, 5

// Text returns a value of a flat column that is not null.
func Text(column *parquettest.Column, row int) string {
	plain := []byte(column.Entries[row].Value)
	switch column.Type {
	case parquetInt32:
		return fmt.Sprint(int32(binary.LittleEndian.Uint32(plain)))
	case parquetInt64:
		return fmt.Sprint(int64(binary.LittleEndian.Uint64(plain)))
	case parquetDouble:
		return strconv.FormatFloat(math.Float64frombits(binary.LittleEndian.Uint64(plain)), 'f', -1, 64)
	}
	return string(plain)
}

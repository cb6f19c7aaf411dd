package upsert

import (
	"context"
	"fmt"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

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

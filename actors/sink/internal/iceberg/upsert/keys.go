package upsert

import (
	"context"
	"fmt"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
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

// scanKeys visits the wanted rows of a data file that have a key, and counts those that have none.
func scanKeys(ctx context.Context, t *catalog.Table, f iceberg.DataFile, wanted func(int64) bool, visit func(Key, int64, rows.Order) error) (keyless int64, _ error) {
	fields := make([]iceberg.NestedField, len(keyColumns))
	for i, column := range keyColumns {
		column.ID = t.LastColumnID + 1 + i // which no file of t has, so it is null
		if own, ok := t.Schema().FindFieldByName(column.Name); ok {
			column.ID = own.ID
		}
		fields[i] = column
	}
	schema, err := datafile.SchemaOf(iceberg.NewSchema(0, fields...))
	if err != nil {
		return 0, err
	}
	err = datafile.Read(ctx, t.Files, f, schema, wanted, func(position int64, row []byte) error {
		if row[0] == datum.NullBranch {
			keyless++
			return nil
		}
		length, rest := datum.CutLong(row[1:])
		return visit(KeyOf(rest[:length]), position, orderOf(rest[length:]))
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

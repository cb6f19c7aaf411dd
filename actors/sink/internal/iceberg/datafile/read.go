package datafile

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/storage"
	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
)

var (
	// ErrUnsupported marks a file or a schema that may be valid, but that this package cannot read or write.
	ErrUnsupported = parquet.ErrUnsupported
	// ErrDamaged marks a file that is not valid.
	ErrDamaged = parquet.ErrDamaged
)

// Read visits the rows of any engine's Parquet file as Avro datums of as, whose columns it matches by field id.
// A row is valid until visit returns. wanted may be nil; row groups without a wanted row are not read.
func Read(ctx context.Context, files storage.Files, f iceberg.DataFile, as *parquet.Schema,
	wanted func(position int64) bool, visit func(position int64, row []byte) error,
) (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("read %s: %w", f.FilePath(), err)
		}
	}()
	if err := checkFormat(f); err != nil {
		return err
	}
	file, err := files.Open(ctx, f.FilePath(), f.FileSizeBytes())
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	reader, err := parquet.NewReader(file, f.FileSizeBytes(), as)
	if err != nil {
		return err
	}
	if reader.Rows() != f.Count() {
		return fmt.Errorf("%w: it has %d rows, and its manifest says %d", ErrDamaged, reader.Rows(), f.Count())
	}
	return reader.Read(ctx, wanted, visit)
}

func checkFormat(f iceberg.DataFile) error {
	if !strings.EqualFold(string(f.FileFormat()), string(iceberg.ParquetFile)) {
		return fmt.Errorf("the format %s is %w", f.FileFormat(), ErrUnsupported)
	}
	return nil
}

// StoredIDs returns the field ids of the columns of scalars that a file has.
func StoredIDs(ctx context.Context, files storage.Files, f iceberg.DataFile) (ids []int, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("read %s: %w", f.FilePath(), err)
		}
	}()
	if err := checkFormat(f); err != nil {
		return nil, err
	}
	file, err := files.Open(ctx, f.FilePath(), f.FileSizeBytes())
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	return parquet.StoredIDs(file, f.FileSizeBytes())
}

// CheckExists reads the last byte of a file.
func CheckExists(ctx context.Context, files storage.Files, f iceberg.DataFile) error {
	file, err := files.Open(ctx, f.FilePath(), f.FileSizeBytes())
	if err != nil {
		return err
	}
	_, err = io.ReadFull(io.NewSectionReader(file, f.FileSizeBytes()-1, 1), make([]byte, 1))
	return errors.Join(err, file.Close())
}

// SchemaOf returns the Parquet schema of an Iceberg schema, or of a selection of one.
// An optional column is the union ["null", T]. Maps must have string keys.
func SchemaOf(s *iceberg.Schema) (*parquet.Schema, error) {
	record, err := avroRecord(0, s.Fields())
	if err != nil {
		return nil, err
	}
	text, err := json.Marshal(record)
	if err != nil {
		return nil, err
	}
	schema, err := parquet.ParseSchema(string(text))
	if err != nil {
		return nil, fmt.Errorf("the table's schema is %w: %w", ErrUnsupported, err)
	}
	return schema, nil
}

type object = map[string]any

func avroRecord(id int, columns []iceberg.NestedField) (any, error) {
	var fields []object
	for _, c := range columns {
		typ, err := avroField(c)
		if err != nil {
			return nil, fmt.Errorf("column %s: %w", c.Name, err)
		}
		fields = append(fields, object{"name": c.Name, "type": typ, "field-id": c.ID})
	}
	return object{"type": "record", "name": fmt.Sprint("r", id), "fields": fields}, nil
}

func avroField(f iceberg.NestedField) (any, error) {
	if f.ID < 1 || f.InitialDefault != nil {
		return nil, fmt.Errorf("a field id below 1 or an initial default is %w", ErrUnsupported)
	}
	typ, err := avroType(f.ID, f.Type)
	if f.Required {
		return typ, err
	}
	return []any{"null", typ}, err
}

func avroType(id int, typ iceberg.Type) (any, error) {
	switch t := typ.(type) {
	case iceberg.BooleanType, iceberg.Int32Type, iceberg.Int64Type, iceberg.Float32Type, iceberg.Float64Type, iceberg.StringType:
		return t.String(), nil
	case iceberg.BinaryType:
		return "bytes", nil
	case iceberg.DateType:
		return object{"type": "int", "logicalType": "date"}, nil
	case iceberg.TimeType:
		return object{"type": "long", "logicalType": "time-micros"}, nil
	case iceberg.TimestampType:
		return object{"type": "long", "logicalType": "local-timestamp-micros"}, nil
	case iceberg.TimestampTzType:
		return object{"type": "long", "logicalType": "timestamp-micros"}, nil
	case iceberg.DecimalType:
		return object{"type": "bytes", "logicalType": "decimal", "precision": t.Precision(), "scale": t.Scale()}, nil
	case iceberg.UUIDType:
		return object{"type": "fixed", "name": fmt.Sprint("f", id), "size": 16}, nil
	case iceberg.FixedType:
		return object{"type": "fixed", "name": fmt.Sprint("f", id), "size": t.Len()}, nil
	case *iceberg.StructType:
		return avroRecord(id, t.FieldList)
	case *iceberg.ListType:
		items, err := avroField(t.ElementField())
		return object{"type": "array", "items": items, "element-id": t.ElementID}, err
	case *iceberg.MapType:
		if t.KeyType.Equals(iceberg.PrimitiveTypes.String) {
			values, err := avroField(t.ValueField())
			return object{"type": "map", "values": values, "key-id": t.KeyID, "value-id": t.ValueID}, err
		}
	}
	return nil, fmt.Errorf("the type %s is %w", typ, ErrUnsupported)
}

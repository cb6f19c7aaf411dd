package datafile

import (
	"encoding/json"
	"fmt"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
)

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

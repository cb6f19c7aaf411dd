package format

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
	"github.com/sluicehq/sluice/actors/sink/internal/table"
	"github.com/sluicehq/sluice/internal/schema/columnname"
	"github.com/sluicehq/sluice/internal/schema/datum"
	"github.com/sluicehq/sluice/internal/schema/formats"
	"github.com/sluicehq/sluice/topologies"
)

// fixedSchema makes rows of bodies whose schema is in the settings.
type fixedSchema struct {
	columns *table.Columns
	typ     *datum.Type
	parsed  *parquet.Schema
	isAvro  bool
	encoder datum.Encoder
	checker parquet.Checker
}

// readFixedSchema returns nil after a failure.
func readFixedSchema(settings topologies.Settings, input, unknownFields string) *fixedSchema {
	var err error
	property, where := "schema", settings.Path("schemaFile")
	text := settings.String(property)
	switch {
	case (text == "") == (where == ""):
		settings.Fail(property, "set either schema or schemaFile to an Avro schema; JSON also works without both, and records with a schema id with input = registry")
		return nil
	case len(text) > schemaBytesMax:
		settings.Fail(property, "it is larger than 1 MiB")
		return nil
	case where != "":
		property = "schemaFile"
		text, err = loadSchema(where, settings)
	}
	f := &fixedSchema{columns: &table.Columns{Avro: text}, isAvro: input == "avro", encoder: datum.Encoder{CheckUnits: true}}
	if err == nil {
		f.parsed, err = parquet.ParseSchema(text)
	}
	if err == nil {
		f.typ, err = formats.RowType(text)
	}
	if err != nil {
		settings.Fail(property, err.Error())
		return nil
	}
	switch unknownFields {
	case "auto", "keep":
		f.encoder.Keep = datum.UnknownMember
	case "reject":
		f.encoder.Refuse = datum.UnknownMember
	}
	return f
}

func (f *fixedSchema) load(r *parquetRow, dst, body []byte) error {
	if r.Columns = f.columns; f.isAvro {
		r.Data = append(dst, body...)
		return f.checker.Check(f.parsed, body) // by itself, or its end could pass for an added column
	}
	v, err := datum.FromJSON(f.typ, body)
	if err != nil {
		return fmt.Errorf("the body is %w", err)
	}
	r.Data, err = f.encoder.Append(dst, v)
	r.Unmapped, r.unknown = f.encoder.Unmapped, f.encoder.Unknown
	// Files get _unknown only when a row needs it: some importers refuse a column that their table lacks.
	if err == nil && r.Unmapped.Len() > 0 && !f.columns.Unmapped {
		f.columns = &table.Columns{Avro: f.columns.Avro, Unmapped: true}
		r.Columns = f.columns
	}
	return err
}

// has reports whether a column has one of the names.
func (f *fixedSchema) has(names ...string) bool {
	return slices.ContainsFunc(f.typ.Fields, func(field datum.Field) bool { return slices.Contains(names, field.Name) })
}

// avoid renames the columns that have one of the names.
func (f *fixedSchema) avoid(names []string) error {
	var row avroRecord
	if err := json.Unmarshal([]byte(f.columns.Avro), &row); err != nil {
		return err
	}
	for i, field := range f.typ.Fields {
		if slices.Contains(names, field.Name) {
			row.Fields[i]["name"] = datum.AppendString(nil, columnname.Free(field.Name, func(name string) bool { return f.has(name) || slices.Contains(names, name) }))
		}
	}
	text, err := json.Marshal(row)
	f.columns = &table.Columns{Avro: string(text), Unmapped: f.columns.Unmapped}
	return err
}

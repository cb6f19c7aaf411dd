package rows

import (
	"cmp"
	"slices"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/table"
	"github.com/sluicehq/sluice/internal/schema/datum"
	"github.com/sluicehq/sluice/persistence/record"
)

const uuidBytes = 16

// scalar is an Iceberg type without parameters, and how a datum has it.
type scalar struct {
	typ   iceberg.Type
	kind  datum.Kind
	clock string
}

var scalars = []scalar{
	{iceberg.BooleanType{}, datum.Boolean, ""},
	{iceberg.Int32Type{}, datum.Int, ""},
	{iceberg.Int64Type{}, datum.Long, ""},
	{iceberg.Float32Type{}, datum.Float, ""},
	{iceberg.Float64Type{}, datum.Double, ""},
	{iceberg.StringType{}, datum.String, ""},
	{iceberg.BinaryType{}, datum.Bytes, ""},
	{iceberg.DateType{}, datum.Int, "date"},
	{iceberg.TimeType{}, datum.Long, "time-micros"},
	{iceberg.TimestampType{}, datum.Long, "local-timestamp-micros"},
	{iceberg.TimestampTzType{}, datum.Long, "timestamp-micros"},
}

// givenColumn returns a column of a type, without those below it, or nil if no file can have it.
func givenColumn(typ iceberg.Type) *table.Column {
	c := &table.Column{Given: true, Nullable: true} // conform.go sees to those that are required
	switch t := typ.(type) {
	case iceberg.DecimalType:
		c.Kind, c.Precision, c.Scale = datum.Bytes, t.Precision(), t.Scale()
	case iceberg.FixedType:
		c.Kind, c.Size = datum.Fixed, t.Len()
	case iceberg.UUIDType:
		c.Kind, c.Size, c.UUID = datum.Fixed, uuidBytes, true
	case *iceberg.StructType:
		c.Kind = datum.Record
	case *iceberg.ListType:
		c.Kind = datum.Array
	case *iceberg.MapType:
		if !t.KeyType.Equals(iceberg.StringType{}) {
			return nil
		}
		c.Kind = datum.Map
	default:
		at := slices.IndexFunc(scalars, func(s scalar) bool { return s.typ.Equals(typ) })
		if at < 0 {
			return nil
		}
		c.Kind, c.Clock = scalars[at].kind, scalars[at].clock
	}
	return c
}

// scalarType returns the type of a column that has none below it.
func scalarType(c *table.Column) iceberg.Type {
	switch {
	case c.Precision > 0:
		return iceberg.DecimalTypeOf(c.Precision, c.Scale)
	case c.UUID:
		return iceberg.UUIDType{}
	case c.Kind == datum.Fixed:
		return iceberg.FixedTypeOf(c.Size)
	}
	at := slices.IndexFunc(scalars, func(s scalar) bool { return s.kind == c.Kind && s.clock == c.Clock })
	if at < 0 || c.IsTimeText() { // JSON too
		return iceberg.StringType{}
	}
	return scalars[at].typ
}

// extendFields returns the fields of a struct with the types of its columns, and then the new
// columns, which are optional. All else stays as it is.
func extendFields(fields []iceberg.NestedField, columns []*table.Column) []iceberg.NestedField {
	fields, place := slices.Clone(fields), places(fields)
	for _, c := range columns {
		if at, ok := place[c.ID]; ok {
			fields[at].Type = extendType(fields[at].Type, c)
		} else {
			fields = append(fields, iceberg.NestedField{ID: c.ID, Name: c.Name, Type: extendType(nil, c)})
		}
	}
	return fields
}

// places returns the index of each field by its id.
func places(fields []iceberg.NestedField) map[int]int {
	place := make(map[int]int, len(fields))
	for i, f := range fields {
		place[f.ID] = i
	}
	return place
}

// extendType returns the type that c needs. old is nil for a new column.
func extendType(old iceberg.Type, c *table.Column) iceberg.Type {
	switch c.Kind {
	case datum.Record:
		t := copyOf[iceberg.StructType](old)
		t.FieldList = extendFields(t.FieldList, c.Fields)
		return t
	case datum.Array:
		t := copyOf[iceberg.ListType](old)
		t.ElementID, t.Element = c.Items.ID, extendType(t.Element, c.Items)
		return t
	case datum.Map:
		t := copyOf[iceberg.MapType](old)
		t.KeyID, t.KeyType = c.KeyID, iceberg.StringType{}
		t.ValueID, t.ValueType = c.Items.ID, extendType(t.ValueType, c.Items)
		return t
	}
	return scalarType(c)
}

// copyOf returns a shallow copy of a nested type, or an empty one for nil.
func copyOf[T any](old any) *T {
	if t, ok := old.(*T); ok {
		return new(*t)
	}
	return new(T)
}

// fileFields returns the fields that files have for the columns, in their order. fields has them all.
func fileFields(fields []iceberg.NestedField, columns []*table.Column, inOptional bool) (selected []iceberg.NestedField) {
	place := places(fields)
	for _, c := range columns {
		selected = append(selected, fileField(fields[place[c.ID]], c, inOptional))
	}
	return selected
}

// fileField is required if the table says so, or if no record can lack it: such datums need no change.
// A field of an optional struct is null with the struct, and pyiceberg finds that only if the file calls it optional too.
func fileField(f iceberg.NestedField, c *table.Column, inOptional bool) iceberg.NestedField {
	required := f.Required || !c.Nullable && !inOptional
	switch t := f.Type.(type) {
	case *iceberg.StructType:
		f.Type = &iceberg.StructType{FieldList: fileFields(t.FieldList, c.Fields, !required)}
	case *iceberg.ListType:
		item := fileField(t.ElementField(), c.Items, false)
		f.Type = &iceberg.ListType{ElementID: item.ID, Element: item.Type, ElementRequired: item.Required}
	case *iceberg.MapType:
		value := fileField(t.ValueField(), c.Items, false)
		f.Type = &iceberg.MapType{KeyID: t.KeyID, KeyType: t.KeyType, ValueID: value.ID, ValueType: value.Type, ValueRequired: value.Required}
	}
	return iceberg.NestedField{ID: f.ID, Name: f.Name, Type: f.Type, Required: required}
}

func rowType(fields []iceberg.NestedField) *datum.Type {
	return datumType(iceberg.NestedField{Required: true, Type: &iceberg.StructType{FieldList: fields}})
}

// datumType returns the type of the datums of a field that files have.
func datumType(f iceberg.NestedField) *datum.Type {
	t := givenColumn(f.Type).Scalar()
	switch nested := f.Type.(type) {
	case *iceberg.StructType:
		var fields []datum.Field
		for _, f := range nested.FieldList {
			fields = append(fields, datum.Field{Name: f.Name, ID: f.ID, Type: datumType(f)})
		}
		t.SetFields(fields...)
	case *iceberg.ListType:
		t.Items = datumType(nested.ElementField())
	case *iceberg.MapType:
		t.Items = datumType(nested.ValueField())
	}
	if f.Required {
		return t
	}
	return datum.Nullable(t)
}

// Initial returns what a table is created with whose first record is this one: the columns of the
// body, whatever Options.AddColumns says, then the record columns, and the spec. Its errors are
// those of Row; ErrSkip also means a deletion, which needs no table. Use must follow.
func (m *Maker) Initial(batch []record.View, s *record.Slab, i int) (*iceberg.Schema, iceberg.PartitionSpec, error) {
	spec := iceberg.NewPartitionSpec()
	m.ice.Frozen, m.times.creating = false, m.options.TimeField != ""
	defer func() { m.ice.Frozen, m.times.creating, m.state = !m.options.AddColumns, false, state{} }()
	if err := m.restart(iceberg.NewSchema(0), 0, &spec, mapping{}.String()); err != nil {
		return nil, spec, err
	}
	row, err := m.Row(nil, batch, s, i)
	if err != nil {
		return nil, spec, err
	}
	if row.Op != Put {
		return nil, spec, ErrSkip
	}
	fields := extendFields(nil, m.set.Root().Fields)
	for _, c := range row.Layout.columns {
		fields = append(fields, c.field)
	}
	schema := iceberg.NewSchema(0, fields...)
	if !m.upsert {
		spec = m.specByDay(schema)
	}
	m.initialMapping = mapping{Table: []byte(row.Layout.version.Stored), Unnumbered: true}.String()
	return schema, spec, nil
}

// InitialMapping returns the mapping that goes with the last result of Initial, for a table property
// at creation. It holds whichever ids the catalog gives. A Maker whose Use gets "" falls back on it.
func (m *Maker) InitialMapping() string { return m.initialMapping }

func (m *Maker) specByDay(schema *iceberg.Schema) iceberg.PartitionSpec {
	id := cmp.Or(m.mapping.Columns[PartitionTimeColumn], m.mapping.Columns[TimestampColumn])
	source, _ := schema.FindColumnName(id)
	return iceberg.NewPartitionSpec(iceberg.PartitionField{
		SourceIDs: []int{id}, FieldID: iceberg.PartitionDataIDStart, Name: freeName(schema.Fields(), source+"_day"), Transform: iceberg.DayTransform{},
	})
}

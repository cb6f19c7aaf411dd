package rows

import (
	"cmp"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/persistence/record"
)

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

package rows

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/table"
	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
	"github.com/sluicehq/sluice/internal/schema/datum"
	"github.com/sluicehq/sluice/persistence/record"
)

// Initial returns what a table is created with whose first record is this one: the columns of the
// body, whatever Options.AddColumns says, then the record columns, and the spec. Its errors are
// those of Row; ErrSkip also means a deletion, which needs no table. Use must follow.
func (m *Maker) Initial(batch []record.View, s *record.Slab, i int) (*iceberg.Schema, iceberg.PartitionSpec, error) {
	spec := iceberg.NewPartitionSpec()
	m.ice.Frozen = false
	defer func() { m.ice.Frozen, m.state = !m.options.AddColumns, state{} }()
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
		if spec, err = m.specByDay(schema); err != nil {
			return nil, spec, err
		}
	}
	m.initialMapping = mapping{Table: []byte(row.Layout.version.Stored), Unnumbered: true}.String()
	return schema, spec, nil
}

// InitialMapping returns the mapping that goes with the last result of Initial, for a table property
// at creation. It holds whichever ids the catalog gives. A Maker whose Use gets "" falls back on it.
func (m *Maker) InitialMapping() string { return m.initialMapping }

func (m *Maker) specByDay(schema *iceberg.Schema) (iceberg.PartitionSpec, error) {
	id := m.mapping.Columns[TimestampColumn]
	if field := m.options.TimeField; field != "" {
		c, err := timeColumn(m.set.Root(), field)
		if err != nil {
			return iceberg.NewPartitionSpec(), fmt.Errorf("create the table with the timeField %s: %w", field, err)
		}
		id = c.ID
	}
	path, _ := schema.FindColumnName(id)
	name := freeName(schema.Fields(), strings.ReplaceAll(path, ".", "_")+"_day")
	return iceberg.NewPartitionSpec(iceberg.PartitionField{
		SourceIDs: []int{id}, FieldID: iceberg.PartitionDataIDStart, Name: name, Transform: iceberg.DayTransform{},
	}), nil
}

// timeColumn returns the column of the field at a path, if days can be made of it.
func timeColumn(root *table.Column, field string) (*table.Column, error) {
	path, err := jsonscan.ParsePath(field)
	if err != nil {
		return nil, err
	}
	for _, spelling := range jsonscan.Spellings(path) {
		c := columnAt(root, spelling)
		if c == nil {
			continue
		}
		if typ := extendType(nil, c); !(iceberg.DayTransform{}).CanTransform(typ) {
			return nil, fmt.Errorf("its column would be a %s, and no date or timestamp: %s", typ.Type(), adviceOnTime(c))
		}
		return c, nil
	}
	return nil, errors.New("the record has no such field outside of lists and maps: correct timeField, or remove it")
}

func adviceOnTime(c *table.Column) string {
	if c.IsTimeText() || c.Kind == datum.Record {
		return "choose another timeField, or remove it"
	}
	return "give it a logical type of time, or in plain JSON write it as 2026-01-31T12:00:00Z, which a parse interceptor can do"
}

func columnAt(c *table.Column, path []jsonscan.Step) *table.Column {
	for _, step := range path {
		at := slices.IndexFunc(c.Fields, func(f *table.Column) bool { return step.Index < 0 && f.Field == step.Name })
		if at < 0 {
			return nil
		}
		c = c.Fields[at]
	}
	return c
}

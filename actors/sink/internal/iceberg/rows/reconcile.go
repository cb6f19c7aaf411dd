package rows

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/table"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

// reconciler makes the columns of a mapping those of an Iceberg schema, which another engine may have changed.
type reconciler struct {
	// byName finds a column by its name, and not by its id: see mapping.Unnumbered.
	byName bool
}

// fields keeps the order of a record's columns, which is that of the datums, and appends those that it lacks.
func (r reconciler) fields(record *table.Column, fields []iceberg.NestedField) error {
	place := map[*table.Column]int{}
	var columns []*table.Column
	for _, f := range fields {
		at := slices.IndexFunc(record.Fields, func(c *table.Column) bool { return r.byName && c.Name == f.Name || !r.byName && c.ID == f.ID })
		var known *table.Column
		if at >= 0 {
			known = record.Fields[at]
		} else {
			at = len(record.Fields)
		}
		c, err := r.column(known, f)
		switch {
		case err == nil:
			c.Name, place[c] = f.Name, at
			columns = append(columns, c)
		case f.Required:
			return fmt.Errorf("the required column %s cannot be written: %w", f.Name, err)
		}
	}
	slices.SortStableFunc(columns, func(a, b *table.Column) int { return place[a] - place[b] })
	record.Fields = columns
	return nil
}

// column returns known, which may be nil, as f has it now, or else a new column. It fails if no file can have f.
func (r reconciler) column(known *table.Column, f iceberg.NestedField) (*table.Column, error) {
	c := givenColumn(f.Type)
	switch {
	case c == nil:
		return nil, fmt.Errorf("the type %s is not supported", f.Type)
	case known == nil:
	case isNested(c) && c.Kind == known.Kind, !isNested(c) && !isNested(known) && f.Type.Equals(scalarType(known)):
		c = known
	case isNumber(c) && isNumber(known): // promoted
		known.Kind, known.Size, known.Precision, known.Scale = c.Kind, 0, c.Precision, c.Scale
		c = known
	default:
		c.Field = known.Field
	}
	c.ID = f.ID
	var err error
	switch t := f.Type.(type) {
	case *iceberg.StructType:
		if err = r.fields(c, t.FieldList); err == nil && len(c.Fields) == 0 {
			err = fmt.Errorf("no field of %s is supported", f.Type)
		}
	case *iceberg.ListType:
		c.Items, err = r.column(c.Items, t.ElementField())
	case *iceberg.MapType:
		c.KeyID = t.KeyID
		c.Items, err = r.column(c.Items, t.ValueField())
	}
	return c, err
}

func isNested(c *table.Column) bool {
	return c.Kind == datum.Record || c.Kind == datum.Array || c.Kind == datum.Map
}

func isNumber(c *table.Column) bool {
	return c.Clock == "" && datum.Int <= c.Kind && c.Kind <= datum.Double || c.Precision > 0
}

// findRecordColumns brings the ids of the record columns in line with the top level of a schema,
// and returns its other fields. It adds none.
func (m *Maker) findRecordColumns(found *mapping, fields []iceberg.NestedField, root *table.Column) ([]iceberg.NestedField, error) {
	byID := map[int]iceberg.NestedField{}
	for _, f := range fields {
		byID[f.ID] = f
	}
	for _, c := range m.columns {
		id := found.Columns[c.name]
		if m.needs(c) && id != 0 && byID[id].Type == nil && !found.Unnumbered {
			return nil, errDropped(c.name)
		}
	}
	maps.DeleteFunc(found.Columns, func(_ string, id int) bool { return byID[id].Type == nil || found.Unnumbered })
	for _, c := range m.columns {
		f, known := byID[found.Columns[c.name]]
		if !known {
			at := slices.IndexFunc(fields, func(f iceberg.NestedField) bool { return strings.EqualFold(f.Name, c.name) })
			if at < 0 || !found.Unnumbered && isFilled(root, fields[at].ID) {
				continue
			}
			f = fields[at]
		}
		switch {
		case m.needs(c) && (f.Name != c.name || !c.fits(f)):
			return nil, fmt.Errorf("upserts need the column %s of type %s, which is %s of type %s here: change that, or set mode = append", c.name, c.types[0], f.Name, f.Type)
		case c.fits(f):
			found.Columns[c.name] = f.ID
		default:
			delete(found.Columns, c.name)
		}
	}
	ids := slices.Collect(maps.Values(found.Columns))
	return slices.DeleteFunc(fields, func(f iceberg.NestedField) bool { return slices.Contains(ids, f.ID) }), nil
}

// ErrDropped says that a column is gone whose values upserts need. A new one would pass for rows without such values.
var ErrDropped = errors.New("another program has dropped it")

func errDropped(column string) error {
	return fmt.Errorf("upserts need the column %s, and %w", column, ErrDropped)
}

// CheckOrigins fails if schema has lost the column in which rows of l keep their origins.
func (l *Layout) CheckOrigins(schema *iceberg.Schema) error {
	_, found := schema.FindFieldByID(l.filledID)
	if l.filledID != 0 && !found {
		return errDropped(FilledColumn)
	}
	return nil
}

// isFilled reports whether a field of the body goes into a top-level column.
func isFilled(root *table.Column, id int) bool {
	return slices.ContainsFunc(root.Fields, func(c *table.Column) bool { return c.ID == id && c.Field != "" })
}

// needs reports whether upserts depend on a record column.
func (m *Maker) needs(c recordColumn) bool { return m.upsert && !c.asked && !c.isOnDemand() }

// addRecordColumns gives ids to those that the table should have and lacks, except for those on demand.
func (m *Maker) addRecordColumns(to *mapping) error {
	for _, c := range m.columns {
		switch {
		case to.Columns[c.name] != 0, c.isOnDemand(), c.name == PartitionTimeColumn && !m.times.creating:
		case m.ice.Frozen && m.needs(c):
			return fmt.Errorf("upserts need the column %s of type %s: add it, or set addColumns = true or mode = append", c.name, c.types[0])
		case !m.ice.Frozen && (m.upsert || c.asked || !to.Foreign):
			to.Columns[c.name] = m.nextID()
		}
	}
	return nil
}

package rows

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/table"
	"github.com/sluicehq/sluice/actors/sink/internal/widen"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

// ErrNoColumn says that another program has dropped or renamed the column of a table.Widening.
var ErrNoColumn = errors.New("the table has no such column any more")

// Wider is a table after a table.Widening. Its parts must be committed together with the rewritten files.
type Wider struct {
	Schema  *iceberg.Schema
	Mapping string
	Widened Widened
	// Sources are the ids of the columns whose values the rewrite may move.
	Sources []int
	// Columns describes the change.
	Columns string
}

// Widen accepts w for the table of the last Use, which remembers before. Use must follow.
func (m *Maker) Widen(w *table.Widening, before Widened) (Wider, error) {
	old := m.layout
	defer func() { m.layout = nil }()
	fields := old.Schema.Fields()
	for _, change := range w.Changes {
		if !hasPath(fields, change.Path) {
			return Wider{}, fmt.Errorf("widen %s: %w", strings.Join(change.Path, "."), ErrNoColumn)
		}
	}
	w.Table = old.version.Table
	version, err := m.set.Accept(w)
	if err != nil {
		return Wider{}, err
	}
	wider := Wider{Widened: before, Columns: w.Describe(old.row)}
	wider.Widened.Columns = slices.DeleteFunc(slices.Clone(before.Columns), func(c widenedColumn) bool {
		_, found := old.Schema.FindFieldByID(c.ID)
		return !found
	})
	for _, change := range w.Changes {
		fields = wider.apply(fields, m.set.Root(), change.Path, change)
	}
	if id := m.mapping.Columns[UnknownColumn]; id != 0 {
		wider.Sources = append(wider.Sources, id)
	}
	// No row is made of this layout, and the caller says why a partition's column cannot widen.
	unpartitioned := iceberg.NewPartitionSpec()
	l, err := m.newLayout(iceberg.NewSchemaWithIdentifiers(old.Schema.ID, old.Schema.IdentifierFieldIDs, fields...), &unpartitioned, version)
	if err != nil {
		return Wider{}, err
	}
	wider.Schema, wider.Mapping = l.Schema, l.Mapping
	return wider, nil
}

func hasPath(fields []iceberg.NestedField, path []string) bool {
	at := indexOf(fields, path[0])
	return at >= 0 && (len(path) == 1 || hasPath(members(fields[at]), path[1:]))
}

func indexOf(fields []iceberg.NestedField, name string) int {
	return slices.IndexFunc(fields, func(f iceberg.NestedField) bool { return f.Name == name })
}

// apply returns the fields of a struct as its record has them after a change, whose column is at
// path below it. It notes what they have been.
func (w *Wider) apply(fields []iceberg.NestedField, record *table.Column, path []string, change widen.Change) []iceberg.NestedField {
	columnNamed := func(name string) *table.Column {
		at := slices.IndexFunc(record.Fields, func(c *table.Column) bool { return c.Name == name })
		if at < 0 {
			return nil
		}
		return record.Fields[at]
	}
	fields = slices.Clone(fields)
	at, c := indexOf(fields, path[0]), columnNamed(path[0])
	if at < 0 || c == nil { // an earlier change has dropped it as a second column
		return fields
	}
	old := fields[at]
	if len(path) > 1 {
		for c.Items != nil {
			c = c.Items
		}
		fields[at].Type = withMembers(old.Type, w.apply(members(old), c, path[1:], change))
		return fields
	}
	fields[at].ID, fields[at].Type = c.ID, extendType(old.Type, c)

	noted := w.Widened.column(innermost(old).ID)
	if noted == nil {
		w.Widened.Columns = append(w.Widened.Columns, widenedColumn{})
		noted = &w.Widened.Columns[len(w.Widened.Columns)-1]
	}
	noted.ID = innermost(fields[at]).ID
	if change.Field != nil {
		noted.Field = change.Field
	}
	if change.Lists != nil {
		noted.Lists = change.Lists
	}
	noted.JSON = change.To.Kind == datum.JSON
	if noted.ID != innermost(old).ID {
		noted.Formers = append(slices.Clip(noted.Formers), old)
	}
	for _, name := range change.Seconds {
		second := indexOf(fields, name)
		if second < 0 {
			continue
		}
		f := fields[second]
		w.Sources = append(w.Sources, scalarIDs([]iceberg.NestedField{f})...)
		noted.Seconds = append(slices.DeleteFunc(slices.Clone(noted.Seconds), func(known iceberg.NestedField) bool { return known.ID == f.ID }), f)
		if columnNamed(name) == nil {
			fields = slices.Delete(fields, second, second+1)
		}
	}
	return fields
}

// Refuse makes the records that need w dead letters, until ForgetRefusals.
func (m *Maker) Refuse(w *table.Widening, why error) { m.set.Refuse(w, why) }

// ForgetRefusals is table.Set.ForgetRefusals.
func (m *Maker) ForgetRefusals() { m.set.ForgetRefusals() }

// Merges is table.Set.Merges for the table of the last Use.
func (m *Maker) Merges(column string) ([]*table.Widening, error) { return m.set.Merges(column) }

// SecondColumns is table.Set.SecondColumns for the table of the last Use.
func (m *Maker) SecondColumns() []string { return m.set.SecondColumns() }

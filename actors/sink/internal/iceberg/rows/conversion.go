package rows

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
	"github.com/sluicehq/sluice/actors/sink/internal/widen"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

// Conversion makes rows with former field ids into rows with the current ones. It is not safe for concurrent use.
type Conversion struct {
	// From and Parquet have the columns of the rows that Append takes.
	From    []iceberg.NestedField
	Parquet *parquet.Schema

	widened   Widened
	ids       []int
	changes   []widen.Change
	converter *widen.Converter

	// renamed has the current id for each that FilledColumn may name, formers before seconds.
	renamed [][2]string
	// beforeFilled are the fields that precede FilledColumn; nil without that column.
	beforeFilled []datum.Field
}

// Conversion returns that to rows of fields, for rows that have these among their ids.
func (w Widened) Conversion(fields []iceberg.NestedField, ids []int) (_ *Conversion, err error) {
	c := &Conversion{widened: w, ids: ids}
	c.From = c.formerFields(fields, nil)
	if c.Parquet, err = datafile.SchemaOf(iceberg.NewSchema(0, c.From...)); err != nil { // also for a type that has no datum
		return nil, err
	}
	if at := indexOf(fields, FilledColumn); at >= 0 && !fields[at].Required && fields[at].Type.Equals(iceberg.StringType{}) {
		c.beforeFilled = rowType(fields).Fields[:at]
	}
	c.converter, err = widen.NewConverter(exactly(rowType(c.From)), c.changes)
	if err == nil && !sameEncoding(c.converter.To(), rowType(fields)) {
		err = errors.New("a required column would get nulls")
	}
	return c, err
}

// exactly turns off Lenient at and below t, and returns t. Only the sink's own columns change, and
// a lenient one would take a time of UnknownColumn that has no offset for UTC.
func exactly(t *datum.Type) *datum.Type {
	if t.Kind == datum.Union {
		exactly(t.Branches[1])
		return t
	}
	t.Lenient = false
	for _, f := range t.Fields {
		exactly(f.Type)
	}
	if t.Items != nil {
		exactly(t.Items)
	}
	return t
}

// sameEncoding reports whether the datums of two types have their values and nulls in the same places.
func sameEncoding(a, b *datum.Type) bool {
	sameField := func(f, g datum.Field) bool { return sameEncoding(f.Type, g.Type) }
	return a.Kind == b.Kind && slices.EqualFunc(a.Branches, b.Branches, sameEncoding) && slices.EqualFunc(a.Fields, b.Fields, sameField) &&
		(a.Items == nil || sameEncoding(a.Items, b.Items))
}

// formerFields returns the fields of the struct at path as the rows have them, and notes the changes.
func (c *Conversion) formerFields(fields []iceberg.NestedField, path []string) []iceberg.NestedField {
	from := slices.Clone(fields)
	for i, f := range fields {
		path := append(slices.Clip(path), f.Name)
		if below := members(f); below != nil {
			from[i].Type = withMembers(f.Type, c.formerFields(below, path))
			continue
		}
		column := c.widened.column(innermost(f).ID)
		if column == nil {
			continue
		}
		if former := column.former(c.ids); former != nil {
			from[i].ID, from[i].Type = former.ID, former.Type
		}
		to := givenColumn(innermost(f).Type)
		change := widen.Change{Path: path, Field: column.Field, Lists: column.Lists}
		change.To = widen.Type{Kind: to.Kind, Clock: to.Clock, Precision: to.Precision, Scale: to.Scale}
		if column.JSON {
			change.To.Kind = datum.JSON
		}
		from = withSeconds(from, column.Seconds, &change)
		c.changes = append(c.changes, change)
		if len(path) == 1 {
			for _, old := range slices.Concat(column.Formers, column.Seconds) {
				c.renamed = append(c.renamed, [2]string{strconv.Itoa(old.ID), strconv.Itoa(f.ID)})
			}
		}
	}
	return from
}

// withSeconds names the second columns in change. If a merge has dropped them, it appends them to fields.
func withSeconds(fields, seconds []iceberg.NestedField, change *widen.Change) []iceberg.NestedField {
	place := places(fields)
	for _, second := range seconds {
		if at, ok := place[second.ID]; ok {
			change.Seconds = append(change.Seconds, fields[at].Name)
		}
	}
	if change.Seconds != nil {
		return fields
	}
	for _, second := range seconds {
		second.Name, second.Required = freeName(fields, second.Name), false
		fields = append(fields, second)
		change.Seconds, change.DropSeconds = append(change.Seconds, second.Name), true
	}
	return fields
}

// Append appends the converted row. Its error may be a *widen.InexactError.
func (c *Conversion) Append(dst, row []byte) ([]byte, error) {
	start := len(dst)
	dst, err := c.converter.Append(dst, row)
	if err != nil || c.beforeFilled == nil || c.renamed == nil {
		return dst, err
	}
	rest := dst[start:]
	for _, f := range c.beforeFilled {
		_, rest = datum.Cut(f.Type, rest)
	}
	if rest[0] == datum.NullBranch {
		return dst, nil
	}
	length, after := datum.CutLong(rest[1:])
	text := c.renameOrigins(after[:length])
	at := len(dst) - len(rest)
	return slices.Replace(dst, at, len(dst)-len(after[length:]), datum.AppendNullable(nil, text, true)...), nil
}

// renameOrigins returns a value of FilledColumn with the current field ids.
func (c *Conversion) renameOrigins(text []byte) []byte {
	var origins map[string]json.RawMessage
	if json.Unmarshal(text, &origins) != nil {
		return text
	}
	changed := false
	for _, ids := range c.renamed {
		old, current := ids[0], ids[1]
		if origins[old] == nil || old == current {
			continue
		}
		if origins[current] == nil {
			origins[current] = origins[old]
		}
		delete(origins, old)
		changed = true
	}
	if changed {
		text, _ = json.Marshal(origins) // it has just been read
	}
	return text
}

// Moved counts the values that have come from second columns and from UnknownColumn.
func (c *Conversion) Moved() int64 { return c.converter.Moved() }

// Follower brings rows that are kept outside a table, as Layout.Columns describes them, to its current field ids.
type Follower struct {
	old, from, to *Layout
	conversion    *Conversion // nil if no column of old has widened
}

// Follow is for rows with these Layout.Columns. schema is the table's.
func (w Widened) Follow(columns []byte, schema *iceberg.Schema) (*Follower, error) {
	old, err := ParseColumns(columns)
	if err != nil {
		return nil, err
	}
	f := &Follower{old: old}
	ids, retired := scalarIDs(old.written), w.Retired(schema)
	if !slices.ContainsFunc(ids, func(id int) bool { return slices.Contains(retired, id) }) {
		return f, nil
	}
	fields := w.currentFields(old.written, schema)
	f.to, err = ParseColumns((&Layout{written: fields}).Columns())
	if err == nil {
		f.conversion, err = w.Conversion(fields, ids)
	}
	if err != nil {
		return nil, fmt.Errorf("give stored rows the table's wider columns: %w", err)
	}
	f.from = &Layout{row: rowType(f.conversion.From)}
	return f, nil
}

// currentFields returns fields with the ids and types that their widened columns have in schema.
func (w Widened) currentFields(fields []iceberg.NestedField, schema *iceberg.Schema) []iceberg.NestedField {
	fields = slices.Clone(fields)
	for i, f := range fields {
		if below := members(f); below != nil {
			fields[i].Type = withMembers(f.Type, w.currentFields(below, schema))
			continue
		}
		for _, c := range w.Columns {
			if c.former([]int{innermost(f).ID}) == nil {
				continue
			}
			if current := fieldOfScalars(schema.Fields(), c.ID); current != nil {
				fields[i].ID, fields[i].Type, fields[i].Required = current.ID, current.Type, false
			}
		}
	}
	return fields
}

// fieldOfScalars returns the field of a struct whose innermost has this id, or nil.
func fieldOfScalars(fields []iceberg.NestedField, id int) *iceberg.NestedField {
	for i, f := range fields {
		if innermost(f).ID == id {
			return &fields[i]
		}
		if found := fieldOfScalars(members(f), id); found != nil {
			return found
		}
	}
	return nil
}

// Row returns a row and its layout. One with a value that its wider column cannot hold stays as it is.
func (f *Follower) Row(row []byte) ([]byte, *Layout) {
	if f.conversion == nil {
		return row, f.old
	}
	former, fits := f.from.Convert(f.old, row)
	if !fits {
		return row, f.old
	}
	converted, err := f.conversion.Append(nil, former)
	if err != nil {
		return row, f.old
	}
	return converted, f.to
}

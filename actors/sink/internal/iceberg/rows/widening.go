package rows

import (
	"encoding/binary"
	"encoding/json"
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

// WidenedProperty is the table property that has a Widened.
const WidenedProperty = "sluice.widened"

// Widened is what a table remembers of the columns that have got new field ids. With it, a row
// that has the former ids can be converted at any time: after a rollback, or when another writer
// commits it late. persistence/FORMAT.md describes it.
type Widened struct {
	// Snapshot is that of the last rewrite. No file that it has needs a conversion.
	Snapshot       int64 `json:"snapshot"`
	SequenceNumber int64 `json:"sequenceNumber"`
	TimestampMs    int64 `json:"timestampMs"`

	Columns []widenedColumn `json:"columns"`
}

// widenedColumn is a field of a struct whose values are scalars, perhaps within lists and maps.
type widenedColumn struct {
	// ID is the field id that the scalars have now.
	ID    int      `json:"id"`
	Field []string `json:"field"`           // see widen.Change
	Lists []int    `json:"lists,omitempty"` // likewise
	// JSON says that its text is JSON, which the schema does not.
	JSON bool `json:"json,omitempty"`
	// Formers are what the column has been, the earliest first.
	Formers []iceberg.NestedField `json:"formers,omitempty"`
	// Seconds are columns beside it that have had values of its field.
	Seconds []iceberg.NestedField `json:"seconds,omitempty"`
}

// ParseWidened reads WidenedProperty, which a table may lack.
func ParseWidened(properties map[string]string) (w Widened, _ error) {
	text := properties[WidenedProperty]
	if text == "" {
		return w, nil
	}
	if err := json.Unmarshal([]byte(text), &w); err != nil {
		return w, fmt.Errorf("read the property %s: %w; remove it, unless the table is to be rolled back to before a column has widened", WidenedProperty, err)
	}
	return w, nil
}

func (w Widened) String() string {
	text, _ := json.Marshal(w) // it always encodes
	return string(text)
}

// SameColumns reports whether no column has widened between two versions of a table.
func (w Widened) SameColumns(other Widened) bool {
	return Widened{Columns: w.Columns}.String() == Widened{Columns: other.Columns}.String()
}

// Retired returns the ids that schema lacks, and whose values belong in one of its columns.
// A file that has one needs a conversion.
func (w Widened) Retired(schema *iceberg.Schema) (ids []int) {
	has := func(id int) bool {
		_, found := schema.FindFieldByID(id)
		return found
	}
	for _, c := range w.Columns {
		if has(c.ID) {
			ids = append(ids, scalarIDs(slices.Concat(c.Formers, c.Seconds))...)
		}
	}
	return slices.DeleteFunc(ids, has)
}

// column returns the one whose scalars have this id now, or nil.
func (w Widened) column(id int) *widenedColumn {
	at := slices.IndexFunc(w.Columns, func(c widenedColumn) bool { return c.ID == id })
	if at < 0 {
		return nil
	}
	return &w.Columns[at]
}

// former returns what the column has been in rows with these ids, or nil.
func (c *widenedColumn) former(ids []int) *iceberg.NestedField {
	at := slices.IndexFunc(c.Formers, func(f iceberg.NestedField) bool { return slices.Contains(ids, innermost(f).ID) })
	if at < 0 {
		return nil
	}
	return &c.Formers[at]
}

// innermost returns the element or value within the lists and maps of f, or else f.
func innermost(f iceberg.NestedField) iceberg.NestedField {
	switch t := f.Type.(type) {
	case *iceberg.ListType:
		return innermost(t.ElementField())
	case *iceberg.MapType:
		return innermost(t.ValueField())
	}
	return f
}

// members returns the fields of the struct that innermost(f) is, or else nil.
func members(f iceberg.NestedField) []iceberg.NestedField {
	if t, ok := innermost(f).Type.(*iceberg.StructType); ok {
		return t.FieldList
	}
	return nil
}

// withMembers returns a type like t, whose innermost struct has other fields.
func withMembers(t iceberg.Type, fields []iceberg.NestedField) iceberg.Type {
	switch t := t.(type) {
	case *iceberg.ListType:
		list := *t
		list.Element = withMembers(t.Element, fields)
		return &list
	case *iceberg.MapType:
		entries := *t
		entries.ValueType = withMembers(t.ValueType, fields)
		return &entries
	}
	return &iceberg.StructType{FieldList: fields}
}

// scalarIDs returns the ids of the scalars at and below fields, but for the keys of maps.
func scalarIDs(fields []iceberg.NestedField) (ids []int) {
	for _, f := range fields {
		if below := members(f); below != nil {
			ids = append(ids, scalarIDs(below)...)
		} else {
			ids = append(ids, innermost(f).ID)
		}
	}
	return ids
}

// Origin is how a value has come into its row: the changes of the key that have carried it, the
// latest first, and then the change that has set it.
type Origin []Step

// Step is one change of an Origin.
type Step struct {
	// Order has only the place in the database's log for a change of the key.
	Order
	// From is the hash of the old key for a change of the key, and else zero.
	From [16]byte
}

// IsMove reports whether s is a change of the key.
func (s Step) IsMove() bool { return s.From != [16]byte{} }

// Origins returns those of a row's cells, by field id.
func (l *Layout) Origins(row []byte) map[int]Origin {
	return ParseOrigins(l.filledText(row))
}

// filledText returns a row's value of FilledColumn, or nil.
func (l *Layout) filledText(row []byte) []byte {
	v := fieldByID(datum.Value{Type: l.row, Data: row}, l.filledID)
	if v.IsNull() {
		return nil
	}
	return v.Content()
}

// ParseOrigins reads a value of FilledColumn, which persistence/FORMAT.md describes.
// What another engine has made of it counts as none.
func ParseOrigins(text []byte) map[int]Origin {
	origins := map[int]Origin{}
	var stored map[int][][]int64
	if len(text) == 0 || json.Unmarshal(text, &stored) != nil {
		return origins
	}
	for id, steps := range stored {
		for _, n := range steps {
			switch len(n) {
			case 5:
				origins[id] = append(origins[id], Step{Order: Order{int32(n[0]), n[1], n[2], n[3], n[4]}})
			case 4:
				move := Step{Order: Order{SourceMs: n[2], SourcePosition: n[3]}}
				binary.BigEndian.PutUint64(move.From[:], uint64(n[0]))
				binary.BigEndian.PutUint64(move.From[8:], uint64(n[1]))
				origins[id] = append(origins[id], move)
			}
		}
	}
	return origins
}

func appendOrigins(dst []byte, origins map[int]Origin) []byte {
	stored := map[int][][]int64{}
	for id, origin := range origins {
		for _, s := range origin {
			n := []int64{int64(s.Partition), s.Offset, s.TimestampMs}
			if s.IsMove() {
				n = []int64{int64(binary.BigEndian.Uint64(s.From[:])), int64(binary.BigEndian.Uint64(s.From[8:]))}
			}
			stored[id] = append(stored[id], append(n, s.SourceMs, s.SourcePosition))
		}
	}
	text, _ := json.Marshal(stored) // it always encodes
	return datum.AppendNullable(dst, text, len(stored) > 0)
}

package table

import (
	"fmt"
	"iter"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
	"github.com/sluicehq/sluice/actors/sink/internal/widen"
	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
	"github.com/sluicehq/sluice/internal/schema/columnname"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

// column is a node of a table's schema, as it is stored. Once it has a name and an id, it keeps its
// name, its place and its shape: scalar, object or list. It may only become nullable, gain fields, or widen.
type column struct {
	Name string `json:"name,omitempty"`
	// Field is the stable name of the field that fills it. A field gets one column, but a stored table
	// may have more for it: see upgrade.go.
	Field string `json:"field,omitempty"`
	// Aliases are other spellings of Field in plain JSON: see spelling.go.
	Aliases  []string `json:"aliases,omitempty"`
	ID       int      `json:"id,omitempty"`
	KeyID    int      `json:"keyId,omitempty"` // of a map
	Nullable bool     `json:"nullable,omitempty"`

	Kind      datum.Kind `json:"type"` // no Null, Enum, Union or Reference
	Clock     string     `json:"time,omitempty"`
	Precision int        `json:"precision,omitempty"`
	Scale     int        `json:"scale,omitempty"`
	Size      int        `json:"size,omitempty"`
	// Counts is the first logical type of time that has gone into a plain integer. Others are converted to it.
	Counts string `json:"counts,omitempty"`
	// Millis says that a column of microseconds was made for milliseconds, which a plain integer then counts too.
	Millis bool `json:"millis,omitempty"`
	// Was is the type that a column of text has been widened from.
	Was *widen.Type `json:"was,omitempty"`
	// Source is the stable name of the record or enum that the column was made for.
	Source string `json:"source,omitempty"`

	// Given says that somebody else has made this column of an Iceberg table. It has no Field until
	// one has its name. First describes the first type of that field, whose values are converted.
	Given bool   `json:"given,omitempty"`
	First string `json:"first,omitempty"`
	UUID  bool   `json:"uuid,omitempty"` // of a Given Fixed

	// Undeclared are members of this record that have gone to _unknown, and Unlisted says that any
	// may have. Unfilled says that this column's values of earlier rows are still there: see evolve.go.
	Undeclared []string `json:"undeclared,omitempty"`
	Unlisted   bool     `json:"unlisted,omitempty"`
	Unfilled   bool     `json:"unfilled,omitempty"`

	Fields []*column `json:"fields,omitempty"`
	Items  *column   `json:"items,omitempty"`

	// What the schema proposes for a new column.
	wantedName string
	wantedID   int
	// beside are names that a new field of this record cannot have.
	beside []string
}

func (c *column) isScalar() bool { return c.Kind < datum.Record }

// scalar returns the type of a scalar or JSON column.
func (c *column) scalar() *datum.Type {
	return &datum.Type{Kind: c.Kind, Clock: datum.ClockNamed(c.Clock), Precision: c.Precision, Scale: c.Scale, Size: c.Size, Lenient: c.Given, UUID: c.UUID}
}

// walk visits the columns below c with their paths in Parquet.
func (c *column) walk(path []string, visit func(c *column, path []string)) {
	below := func(child *column, names ...string) {
		path := slices.Concat(path, names)
		visit(child, path)
		child.walk(path, visit)
	}
	for _, f := range c.Fields {
		below(f, f.Name)
	}
	switch c.Kind {
	case datum.Array:
		below(c.Items, "list", "element")
	case datum.Map:
		below(c.Items, "key_value", "value")
	}
}

// pathTo returns the fields from c down to target, or to the field whose items it is. It is nil if c lacks target.
func (c *column) pathTo(target *column) []*column {
	for _, f := range c.Fields {
		for below := f; below != nil; below = below.Items {
			if below == target {
				return []*column{f}
			}
			if path := below.pathTo(target); path != nil {
				return append([]*column{f}, path...)
			}
		}
	}
	return nil
}

// innermost returns c, or the items of its lists and maps.
func (c *column) innermost() *column {
	for c.Items != nil {
		c = c.Items
	}
	return c
}

// leaves counts Parquet's columns at and below c.
func (c *column) leaves() (count int) {
	for _, f := range c.Fields {
		count += f.leaves()
	}
	if c.Items != nil {
		count = c.Items.leaves()
	}
	if c.Kind != datum.Record && c.Kind != datum.Array { // a map has its keys
		count++
	}
	return count
}

// nameFields names the new columns below c. fold says which names count as the same.
func (c *column) nameFields(reserved []string, fold func(string) string) {
	taken, fields := map[string]bool{}, map[string]bool{}
	for _, name := range slices.Concat(reserved, c.beside) {
		taken[fold(name)] = true
	}
	for _, f := range c.Fields {
		taken[fold(f.Name)], fields[fold(f.Field)] = true, true
	}
	for _, f := range c.Fields {
		if f.Name == "" {
			f.Name = columnname.Free(f.wantedName, func(name string) bool { return taken[fold(name)] || name != f.Field && fields[fold(name)] })
			taken[fold(f.Name)] = true
		}
		f.nameFields(nil, fold)
	}
	if c.Items != nil {
		c.Items.nameFields(nil, fold)
	}
}

// assignIDs numbers the new columns below c, which stands at path, and reports whether a schema has chosen an id.
func (c *column) assignIDs(path []string) (chosen bool) {
	taken := map[int]bool{0: true}
	c.walk(path, func(c *column, _ []string) { taken[c.ID], taken[c.KeyID] = true, true })
	c.walk(path, func(c *column, _ []string) {
		if c.ID == 0 && c.wantedID > 0 && c.wantedID <= math.MaxInt32 && !taken[c.wantedID] {
			c.ID, taken[c.wantedID], chosen = c.wantedID, true, true
		}
	})
	c.walk(path, func(c *column, path []string) {
		if c.ID == 0 {
			c.ID = parquet.FieldID(path, taken)
		}
		if c.Kind == datum.Map && c.KeyID == 0 {
			c.KeyID = parquet.FieldID(slices.Concat(path, []string{"key_value", "key"}), taken)
		}
	})
	return chosen
}

// avro returns the Avro schema of c, for encoding/json.
func (c *column) avro(withIDs bool) any {
	t := map[string]any{"type": c.Kind}
	setID := func(in map[string]any, property string, id int) {
		if withIDs {
			in[property] = id
		}
	}
	switch c.Kind {
	case datum.Record:
		fields := make([]any, len(c.Fields))
		for i, f := range c.Fields {
			field := map[string]any{"name": f.Name, "type": f.avro(withIDs)}
			setID(field, "field-id", f.ID)
			fields[i] = field
		}
		t["name"], t["fields"] = "T"+strconv.Itoa(c.ID), fields
	case datum.Array:
		t["items"] = c.Items.avro(withIDs)
		setID(t, "element-id", c.Items.ID)
	case datum.Map:
		t["values"] = c.Items.avro(withIDs)
		setID(t, "key-id", c.KeyID)
		setID(t, "value-id", c.Items.ID)
	case datum.Fixed:
		t["name"], t["size"] = "T"+strconv.Itoa(c.ID), c.Size
	case datum.JSON:
		t["type"], t["logicalType"] = datum.String, "json"
	}
	if c.Clock != "" {
		t["logicalType"] = c.Clock
	} else if c.Precision > 0 {
		t["logicalType"], t["precision"], t["scale"] = "decimal", c.Precision, c.Scale
	}
	if c.Nullable {
		return []any{"null", t}
	}
	return t
}

// The rules for the columns that somebody else has made: see column.Given.

// nameMatches say whether a name of a field is that of a column, the best match first.
var nameMatches = []func(field, column string) bool{
	func(field, column string) bool { return field == column },
	strings.EqualFold,
	func(field, column string) bool { return strings.EqualFold(columnname.Of(field), column) },
}

func (c *column) isVacant() bool { return c.Given && c.Field == "" }

// bind gives the vacant columns of a record to those fields that have none, and returns
// them. names yields the stable name of each field with each of its names.
func (c *column) bind(names iter.Seq2[string, string]) (bound []*column) {
	vacant := slices.DeleteFunc(slices.Clone(c.Fields), func(f *column) bool { return !f.isVacant() })
	if len(vacant) == 0 {
		return nil
	}
	for _, matches := range nameMatches {
		for field, name := range names {
			at := slices.IndexFunc(vacant, func(f *column) bool { return f.isVacant() && matches(name, f.Name) })
			if at >= 0 && field != "" && c.columnFor(field) == nil {
				vacant[at].Field, bound = field, append(bound, vacant[at])
			}
		}
	}
	return bound
}

func namesOfFields(t *datum.Type) iter.Seq2[string, string] {
	return func(yield func(field, name string) bool) {
		for _, f := range t.Fields {
			for _, name := range slices.Concat([]string{f.Name}, f.Aliases) {
				if !isUnknown(f) && !yield(f.Name, name) {
					return
				}
			}
		}
	}
}

func namesOfMembers(object []byte) iter.Seq2[string, string] {
	return func(yield func(field, name string) bool) {
		cursor := jsonscan.Open(object)
		for key := cursor.Next(); key != nil; key = cursor.Next() {
			name := string(jsonscan.Unescape(nil, key[1:len(key)-1]))
			if cursor.Next(); !yield(name, name) {
				return
			}
		}
	}
}

// describe tells types apart as far as their columns would differ, without looking into them.
func (m matcher) describe(types []*datum.Type) string {
	var words []string
	for _, t := range types {
		c := &column{Kind: t.Kind}
		if t.IsScalar() {
			c = m.options.scalarColumn(t)
		}
		words = append(words, fmt.Sprintf("%s:%s:%d:%d", c.Kind, c.Clock, c.Precision+c.Size, c.Scale))
	}
	return strings.Join(words, " ")
}

// converts reports whether c keeps its type, and takes whatever it can of these.
func (m matcher) converts(c *column, types []*datum.Type) bool {
	return c.Given && (m.options.frozen() || c.First == "" || c.First == m.describe(types))
}

// adopt notes the first types of a Given column's field. Times that we would write as text make
// a string column one of ours.
func (e *evolver) adopt(c *column, types []*datum.Type) {
	if c.Kind == datum.String && len(types) == 1 && types[0].IsScalar() {
		if own := e.options.scalarColumn(types[0]); own.IsTimeText() {
			c.Kind, c.Clock, c.Millis, c.Given = own.Kind, own.Clock, own.Millis, false
			return
		}
	}
	c.First = e.describe(types)
}

// byText returns the step from t to a Given column of another shape, such as from a record to a map.
func (b resolver) byText(c *column, t *datum.Type) step {
	to := jsonResolver{b.matcher, map[*datum.Type]misfit{}}.typeOf(c, datum.Any).Branches[1] // a Given column is nullable
	return orMisfit(c, t, func(_ *rowState, dst, data []byte) ([]byte, datum.Fit) {
		return datum.ConvertByText(dst, datum.Value{Type: t, Data: data}, to)
	})
}

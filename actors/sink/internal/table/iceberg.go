package table

import (
	"cmp"
	"encoding/json"
	"fmt"
	"time"

	"github.com/sluicehq/sluice/internal/schema/datum"
)

// Iceberg makes a Set keep one table, whose columns are those of an Iceberg schema. They change
// only as Iceberg allows, and count time in microseconds.
type Iceberg struct {
	// Frozen adds and widens no column.
	Frozen bool
	// NextID returns the field id of a new column.
	NextID func() int
	// Names returns the names that are taken in the struct with a field id; 0 is the top level.
	Names func(id int) []string
}

// Column is a node of a table's schema.
type Column = column

// onlyTable is what tableName and plainTableName return without a lake, a topic or a type.
const onlyTable = tablePrefix + "//"

func (o *Options) frozen() bool { return o.Iceberg != nil && o.Iceberg.Frozen }

// Restore continues from an earlier Columns.Stored, or from "". edit, which may be nil, brings the
// columns in line with the Iceberg schema.
func (s *Set) Restore(stored string, edit func(root *Column) error) (*Columns, error) {
	t, err := decodeTable([]byte(cmp.Or(stored, "{}")))
	if err != nil {
		return nil, fmt.Errorf("read the table's mapping: %w", err)
	}
	root := cmp.Or(t.Root, &column{Kind: datum.Record})
	if edit != nil {
		if err := edit(root); err != nil {
			return nil, err
		}
	}
	if len(root.Fields) > 0 || s.options.frozen() { // or else the first schema begins the table
		t.Root = root
	}
	t.Wrapped = t.Wrapped && len(root.Fields) > 0 && root.Fields[0].Field == valueField
	t.Sorted = true
	t.Members = min(t.Members, root.size()) // a dropped column makes room
	s.DropCache()
	s.open[onlyTable] = t
	err = s.commit(onlyTable, t)
	return t.columns, err
}

// Root returns the record that has the columns of the last row. It changes with the table.
func (s *Set) Root() *Column { return cmp.Or(s.table(onlyTable).Root, &column{Kind: datum.Record}) }

// Is reports whether the table is as it was in a version.
func (s *Set) Is(version *Columns) bool { return string(s.stored[onlyTable]) == version.Stored }

// Expect sets Options.Plain and Options.ConnectTypes for the next records.
func (s *Set) Expect(plain, connectTypes bool) {
	s.options.Plain, s.options.ConnectTypes = plain, connectTypes
	s.encoder.Loose, s.encoder.SkipNulls = plain, s.options.frozen()
}

// encodeForIceberg is encode where any change is a new version, since it must reach the catalog.
func (t *table) encodeForIceberg(name string, _ bool) ([]byte, error) {
	stored, _ := json.Marshal(t) // it always encodes
	if len(stored) > maxStoredBytes {
		return nil, errTooLarge
	}
	if t.columns == nil || t.columns.Stored != string(stored) {
		t.columns = &Columns{Table: name, Stored: string(stored)}
	}
	return stored, nil
}

// number gives the new columns below root their ids, and prepares for naming them. It works on nil.
func (ice *Iceberg) number(root *column) {
	if ice == nil {
		return
	}
	root.beside = ice.Names(0)
	root.walk(nil, func(c *column, _ []string) {
		switch {
		case c.ID == 0:
			c.ID = ice.NextID()
		case c.Kind == datum.Record:
			c.beside = ice.Names(c.ID)
		}
		if c.Kind == datum.Map && c.KeyID == 0 {
			c.KeyID = ice.NextID()
		}
	})
}

// IsTimeText reports whether c counts a time that the Iceberg table has as text, as a strict lake does.
func (c *column) IsTimeText() bool {
	clock := datum.ClockNamed(c.Clock)
	return clock != nil && !c.Given && (clock.Family == datum.TimeOfDay || clock.Unit == time.Nanosecond)
}

// countsMillis reports whether t is a plain integer that has been a time in milliseconds.
func (c *column) countsMillis(t *datum.Type) bool {
	return c.Millis && t.Clock == nil && (t.Kind == datum.Int || t.Kind == datum.Long)
}

// throughMillis converts a plain integer to the milliseconds that a lake would have, and those to microseconds.
func throughMillis(from, to *datum.Type) step {
	clock := to.Clock.In(time.Millisecond)
	millis := &datum.Type{Kind: clock.Kind, Clock: clock}
	toMillis, toMicros := datum.ConversionOf(from, millis), datum.ConversionOf(millis, to)
	return func(_ *rowState, dst, data []byte) ([]byte, datum.Fit) {
		count, fit := toMillis(nil, datum.Value{Type: from, Data: data}, millis)
		if fit != datum.Exact {
			return dst, datum.NoFit
		}
		return toMicros(dst, datum.Value{Type: millis, Data: count}, to)
	}
}

// outgrows reports whether c could only hold the types taken into it after a change that Iceberg forbids.
func (m matcher) outgrows(c *column, taken []*datum.Type) (outgrown bool) {
	if m.options.Iceberg == nil || !c.isScalar() {
		return false
	}
	for _, t := range taken {
		switch {
		case !t.IsScalar():
		case c.canBecome(m.options.scalarColumn(t)):
			return false
		default:
			outgrown = true
		}
	}
	return outgrown
}

// canBecome reports whether Iceberg allows what a lake would make of c for the values of another column.
func (c *column) canBecome(other *column) bool {
	wider := *c
	wider.widen(other, true)
	switch {
	case c.Precision > 0:
		return other.Scale <= c.Scale
	case c.Kind == datum.Fixed && other.Kind == datum.Fixed:
		return c.Size == other.Size
	case wider.Kind == c.Kind:
		return true
	}
	return c.Kind == datum.Int && wider.Kind == datum.Long || c.Kind == datum.Float && wider.Kind == datum.Double
}

// mayWiden reports whether c may widen for t, which is one of the types of its field.
func (m matcher) mayWiden(c *column, t *datum.Type, types []*datum.Type) bool {
	if m.options.Iceberg == nil {
		return true
	}
	return !m.options.frozen() && !m.converts(c, types) && c.canBecome(m.options.scalarColumn(t))
}

// Scalar returns the type of c's values, without those below it.
func (c *column) Scalar() *datum.Type { return c.scalar() }

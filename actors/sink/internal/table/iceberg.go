package table

import (
	"cmp"
	"encoding/json"
	"fmt"
	"time"

	"github.com/sluicehq/sluice/internal/schema/datum"
)

// Iceberg makes a Set keep one table, whose columns are those of an Iceberg schema. They count
// time in microseconds, and get a new field id when they widen in a way that Iceberg does not promote.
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
	t, err := decodeTable([]byte(stored))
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
	s.seconds = nil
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

// number gives the new columns below root their ids, prepares for naming them, and returns them. It works on nil.
func (ice *Iceberg) number(root *column) (added []*column) {
	if ice == nil {
		return nil
	}
	root.beside = ice.Names(0)
	root.walk(nil, func(c *column, _ []string) {
		switch {
		case c.ID == 0:
			c.ID = ice.NextID()
			added = append(added, c)
		case c.Kind == datum.Record:
			c.beside = ice.Names(c.ID)
		}
		if c.Kind == datum.Map && c.KeyID == 0 {
			c.KeyID = ice.NextID()
		}
	})
	return added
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

// Scalar returns the type of c's values, without those below it.
func (c *column) Scalar() *datum.Type { return c.scalar() }

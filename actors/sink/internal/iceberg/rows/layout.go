package rows

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
	"github.com/sluicehq/sluice/actors/sink/internal/table"
	"github.com/sluicehq/sluice/internal/encoding/compression"
	"github.com/sluicehq/sluice/internal/schema/columnname"
)

// state is how far a Maker has evolved its table. A record that fails leaves it as it was.
type state struct {
	layout  *Layout
	mapping mapping // of layout, without Table; its Columns do not change
	lastID  int     // the highest field id that was ever given
}

// Use continues from the table as the catalog has it, and forgets what the Maker has evolved beyond
// that. mapping is an earlier Layout.Mapping, or "". It is cheap if nothing has changed. Its error
// says why the sink cannot write to this table at all, and Row then needs another Use.
func (m *Maker) Use(schema *iceberg.Schema, lastColumnID int, spec *iceberg.PartitionSpec, mapping string) error {
	l := m.layout
	if l == nil || l.Mapping != mapping || !l.Schema.Equals(schema) || !l.Spec.Equals(*spec) {
		if mapping != "" {
			m.initialMapping = ""
		} else {
			mapping = m.initialMapping
		}
		return m.restart(schema, lastColumnID, spec, mapping)
	}
	if l.Schema != schema {
		m.layout = new(*l)
		m.layout.Schema = schema
	}
	m.lastID = max(m.lastID, lastColumnID)
	return nil
}

func (m *Maker) restart(schema *iceberg.Schema, lastColumnID int, spec *iceberg.PartitionSpec, text string) error {
	m.state = state{lastID: max(lastColumnID, schema.HighestFieldID())}
	found, err := parseMapping(text)
	if err != nil {
		return err
	}
	version, err := m.set.Restore(string(found.Table), func(root *table.Column) error {
		others, err := m.findRecordColumns(&found, schema.Fields(), root)
		if err != nil {
			return err
		}
		return reconciler{byName: found.Unnumbered}.fields(root, others)
	})
	if err != nil {
		return err
	}
	if found.Unnumbered { // somebody else may have been first to create it
		found.Foreign = found.Columns[OffsetColumn] == 0
	}
	found.Table, found.Unnumbered = nil, false
	if err := m.addRecordColumns(&found); err != nil {
		return err
	}
	m.mapping = found
	m.layout, err = m.newLayout(schema, spec, version)
	return err
}

func (m *Maker) nextID() int {
	m.lastID++
	return m.lastID
}

// takenNames is table.Iceberg.Names. Iceberg refuses a column with the name of a partition field.
func (m *Maker) takenNames(id int) (names []string) {
	fields := m.layout.Schema.Fields()
	if id == 0 {
		for _, f := range m.layout.Spec.Fields() {
			names = append(names, f.Name)
		}
	} else {
		t, _ := m.layout.Schema.FindTypeByID(id)
		fields = copyOf[iceberg.StructType](t).FieldList
	}
	for _, f := range fields {
		names = append(names, f.Name)
	}
	return names
}

// follow makes the layout fit a row of a version of the table, which may need UnknownColumn.
func (m *Maker) follow(version *table.Columns, needsUnknown bool) (err error) {
	l := m.layout
	if needsUnknown && m.mapping.Columns[UnknownColumn] == 0 {
		m.mapping.Columns = maps.Clone(m.mapping.Columns)
		m.mapping.Columns[UnknownColumn] = m.nextID()
	} else if version == m.version || version.Stored == l.version.Stored {
		m.version = version
		return nil
	}
	m.layout, err = m.newLayout(l.Schema, l.Spec, version)
	return err
}

// newLayout extends a schema by the columns of the table, which has this version, and the record columns.
func (m *Maker) newLayout(base *iceberg.Schema, spec *iceberg.PartitionSpec, version *table.Columns) (_ *Layout, err error) {
	stored, root := m.mapping, m.set.Root()
	stored.Table = []byte(version.Stored)
	l := &Layout{Schema: base, Spec: spec, Mapping: stored.String(), version: version}
	m.version = nil

	fields := extendFields(base.Fields(), root.Fields)
	written := fileFields(fields, root.Fields, false)
	for _, c := range m.columns {
		if id := m.mapping.Columns[c.name]; id != 0 {
			var f iceberg.NestedField
			fields, f = withField(fields, iceberg.NestedField{ID: id, Name: c.name, Type: c.types[0]})
			l.columns = append(l.columns, placedColumn{c, f})
			written = append(written, iceberg.NestedField{ID: id, Name: f.Name, Type: f.Type, Required: f.Required})
			if c.name == FilledColumn {
				l.filledID = id
			}
		}
	}
	place := places(written)
	for _, f := range fields {
		if _, ok := place[f.ID]; f.Required && !ok {
			return nil, fmt.Errorf("nothing fills the required column %s: make it optional", f.Name)
		}
	}
	if extended := iceberg.NewSchemaWithIdentifiers(base.ID, base.IdentifierFieldIDs, fields...); !extended.Equals(base) {
		l.Schema = extended
	}
	if len(written) > 0 { // or else no row has this layout
		l.Parquet, err = datafile.SchemaOf(iceberg.NewSchema(0, written...))
		if err != nil {
			return nil, err
		}
	}
	l.written, l.row = written, rowType(written)
	l.conform = recordConformer(root, l.row, "")
	l.partitions, err = partitionFields(l, m.mapping.Columns[TimestampColumn])
	if err != nil {
		return nil, err
	}
	return l, nil
}

// withField returns the field that has the id of f, after appending f under a free name if there is none.
func withField(fields []iceberg.NestedField, f iceberg.NestedField) ([]iceberg.NestedField, iceberg.NestedField) {
	if at := slices.IndexFunc(fields, func(other iceberg.NestedField) bool { return other.ID == f.ID }); at >= 0 {
		return fields, fields[at]
	}
	f.Name = freeName(fields, f.Name)
	return append(fields, f), f
}

func freeName(fields []iceberg.NestedField, name string) string {
	return columnname.Free(name, func(name string) bool {
		return slices.ContainsFunc(fields, func(f iceberg.NestedField) bool { return strings.EqualFold(f.Name, name) })
	})
}

const (
	// plainMappingBytes is the size up to which a mapping stays readable. Every metadata file repeats it.
	plainMappingBytes = 1 << 10
	// maxMappingBytes is above what package table stores.
	maxMappingBytes = 1 << 20
	deflatedPrefix  = "deflate:"
)

// MappingProperty is the table property that has Layout.Mapping.
const MappingProperty = "sluice.columns"

// RecordColumnID returns the field id of the record column that was made for a name, or 0.
func RecordColumnID(properties map[string]string, name string) (int, error) {
	m, err := parseMapping(properties[MappingProperty])
	return m.Columns[name], err
}

// mapping says which field fills which column. Its text is JSON, or deflatedPrefix and that in base64.
type mapping struct {
	// Table is table.Columns.Stored, which has a version.
	Table json.RawMessage `json:"table,omitempty"`
	// Columns has the field ids of the record columns, by the names that they were made for. It
	// keeps those that the settings no longer ask for, lest a field take them.
	Columns map[string]int `json:"columns"`
	// Foreign says that somebody else has made the table.
	Foreign bool `json:"foreign,omitempty"`
	// Unnumbered says that the ids are from before the table's creation, which gives others.
	Unnumbered bool `json:"unnumbered,omitempty"`
}

func (m mapping) String() string {
	text, _ := json.Marshal(m) // it always encodes
	if len(text) <= plainMappingBytes {
		return string(text)
	}
	return deflatedPrefix + base64.StdEncoding.EncodeToString(compression.Deflate.Append(nil, text))
}

func parseMapping(text string) (mapping, error) {
	m := mapping{Columns: map[string]int{}, Foreign: text == ""}
	if text == "" {
		return m, nil
	}
	var from io.Reader = strings.NewReader(text)
	if deflated, ok := strings.CutPrefix(text, deflatedPrefix); ok {
		from = compression.NewStdDeflateReader(base64.NewDecoder(base64.StdEncoding, strings.NewReader(deflated)))
	}
	if err := json.NewDecoder(io.LimitReader(from, maxMappingBytes)).Decode(&m); err != nil {
		return m, fmt.Errorf("read the table's mapping: %w; remove that property of the table to match columns by their names", err)
	}
	if m.Columns == nil {
		m.Columns = map[string]int{}
	}
	return m, nil
}

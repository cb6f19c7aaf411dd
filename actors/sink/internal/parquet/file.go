package parquet

import (
	"fmt"
	"io"
	"slices"

	"github.com/parquet-go/parquet-go/format"
	"github.com/twmb/avro"

	"github.com/sluicehq/sluice/internal/schema/datum"
)

// ErrForeign marks a file that no Writer has written. It is also ErrUnsupported.
var ErrForeign = unsupported("rewriting the file of another program")

// markKey has Edit.Mark among the key-value pairs of a footer.
const markKey = "sluice.rewritten"

// File is the file of a Writer of any release, with the schema that its footer states.
type File struct {
	reader *Reader
	typ    *datum.Type
}

// Open reads the footer.
func Open(file io.ReaderAt, size int64) (*File, error) {
	r, err := openReader(file, size)
	if err != nil {
		return nil, err
	}
	if r.footer.CreatedBy != createdBy {
		return nil, fmt.Errorf("written by %.100q: %w", r.footer.CreatedBy, ErrForeign)
	}
	typ, err := r.stored.recordType()
	if err != nil {
		return nil, err
	}
	return &File{r, typ}, nil
}

// Type is that of the rows as they are stored: an enum, JSON and a time as text are Strings, and a decimal is Bytes.
func (f *File) Type() *datum.Type { return f.typ }

// Mark returns that of the Edit which has made the file, or "".
func (f *File) Mark() string {
	for _, pair := range f.reader.footer.KeyValueMetadata {
		if pair.Key == markKey {
			return pair.Value
		}
	}
	return ""
}

// IsNull reports whether a top-level column of scalars is missing, or null in all rows.
func (f *File) IsNull(name string) bool {
	s := f.reader.stored.child(name)
	return s == nil || !slices.ContainsFunc(f.reader.footer.RowGroups, func(group format.RowGroup) bool {
		chunk := &group.Columns[s.column].MetaData
		return chunk.Statistics.NullCount < chunk.NumValues
	})
}

func (s *stored) datumType() (t *datum.Type, err error) {
	switch s.LogicalType.Value.(type) {
	case *format.ListType:
		t, err = s.itemsType(datum.Array, 1)
	case *format.MapType:
		t, err = s.itemsType(datum.Map, 2)
	default:
		if len(s.children) > 0 {
			t, err = s.recordType()
		} else {
			t, err = s.scalarType()
		}
	}
	if err == nil && s.RepetitionType.V == format.Optional {
		t = datum.Nullable(t)
	}
	return t, err
}

func (s *stored) recordType() (*datum.Type, error) {
	fields := make([]datum.Field, len(s.children))
	for i, child := range s.children {
		t, err := child.datumType()
		if err != nil {
			return nil, datum.InField(child.Name, err)
		}
		fields[i] = datum.Field{Name: child.Name, Type: t, ID: int(child.FieldID)}
	}
	return datum.RecordOf(fields...), nil
}

// itemsType takes the type of the last of the members that the repeated group has.
func (s *stored) itemsType(kind datum.Kind, members int) (*datum.Type, error) {
	if len(s.children) != 1 || len(s.children[0].children) != members {
		return nil, damaged("a list or map has no items")
	}
	items, err := s.children[0].children[members-1].datumType()
	return &datum.Type{Kind: kind, Items: items}, err
}

var kindsOfTypes = map[format.Type]datum.Kind{
	format.Boolean: datum.Boolean, format.Int32: datum.Int, format.Int64: datum.Long, format.Float: datum.Float,
	format.Double: datum.Double, format.ByteArray: datum.Bytes, format.FixedLenByteArray: datum.Fixed,
}

func (s *stored) scalarType() (*datum.Type, error) {
	t := &datum.Type{Kind: kindsOfTypes[s.Type.V], Size: int(s.TypeLength.V)}
	timeType := datum.Clock{Family: datum.Local}
	switch logical := s.LogicalType.Value.(type) {
	case *format.StringType:
		t.Kind = datum.String
	case *format.DecimalType:
		return &datum.Type{Kind: datum.Bytes, Precision: int(logical.Precision), Scale: int(logical.Scale)}, nil
	case *format.DateType:
		timeType.Family = datum.Date
	case *format.TimeType:
		timeType.Family = datum.TimeOfDay
	case *format.TimestampType:
		if logical.IsAdjustedToUTC {
			timeType.Family = datum.Instant
		}
	}
	if t.Kind == datum.Null {
		return nil, unsupported("the type %v", s.Type.V)
	}
	t.Clock = timeType.In(annotationOf(s.SchemaElement).unit)
	return t, nil
}

// schemaOf maps a type such as File.Type returns. Columns that f has keep their field ids. Others
// get one if f has ids.
func (f *File) schemaOf(t *datum.Type) (_ *Schema, err error) {
	s, root := &Schema{}, avroOf(t)
	if s.root, err = s.build(&root, place{}); err != nil {
		return nil, err
	}
	if s.root.takeIDs(f.reader.stored); s.root.hasIDs() {
		assignIDs(s.root)
	}
	return s, nil
}

func avroOf(t *datum.Type) avro.SchemaNode {
	n := avro.SchemaNode{Type: t.Kind.String(), Size: t.Size, Precision: t.Precision, Scale: t.Scale}
	switch {
	case t.Kind == datum.JSON:
		n.Type = datum.String.String()
	case t.Kind == datum.Array:
		n.Items = new(avroOf(t.Items))
	case t.Kind == datum.Map:
		n.Values = new(avroOf(t.Items))
	case t.Clock != nil:
		n.LogicalType = t.Clock.Name
	case t.IsDecimal():
		n.LogicalType = "decimal"
	}
	for _, branch := range t.Branches {
		n.Branches = append(n.Branches, avroOf(branch))
	}
	for _, f := range t.Fields {
		n.Fields = append(n.Fields, avro.SchemaField{Name: f.Name, Type: avroOf(f.Type)})
	}
	return n
}

// takeIDs gives n and the nodes below it the ids of those at their paths. It works on nil.
func (n *node) takeIDs(root *stored) {
	if n == nil {
		return
	}
	if s := root.at(n.path); s != nil {
		n.id = int(s.FieldID)
	}
	for _, f := range n.fields {
		f.typ.takeIDs(root)
	}
	n.key.takeIDs(root)
	n.items.takeIDs(root)
}

// at returns the node at a path below s, or nil.
func (s *stored) at(path []string) *stored {
	for i := 0; i < len(path) && s != nil; i++ {
		s = s.child(path[i])
	}
	return s
}

// StoredIDs reads a footer, and returns the field ids of the file's columns of scalars.
func StoredIDs(file io.ReaderAt, size int64) (ids []int, _ error) {
	footer, err := (&source{file: file, size: size}).readFooter()
	if err != nil {
		return nil, err
	}
	for _, element := range footer.Schema {
		if element.NumChildren.V <= 0 && element.FieldID != 0 {
			ids = append(ids, int(element.FieldID))
		}
	}
	if len(ids) == 0 {
		return nil, unsupported("a file without field ids")
	}
	return ids, nil
}

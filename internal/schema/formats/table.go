package formats

import (
	"maps"
	"slices"
	"strconv"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/sluicehq/sluice/internal/schema"
)

// Beyond these a nested type is one column of JSON. They keep a table within Parquet's limits here.
const (
	maxTableDepth     = 14
	maxTableFields    = 900
	maxTablePrecision = 38
)

// tableBuilder writes the Avro schema of a schema.Table.
type tableBuilder struct {
	open          []any // the types around the current one
	fields, names int
	usedJSON      bool
}

func logical(kind, name string, more ...member) object {
	return append(object{{"type", kind}, {"logicalType", name}}, more...)
}

func (b *tableBuilder) json() any {
	b.usedJSON = true
	return logical("string", "json")
}

func nullable(t any) any {
	if _, is := t.([]any); is {
		return t
	}
	return []any{"null", t}
}

func collection(kind string, items any) any { return object{{"type", kind}, {itemsKey(kind), items}} }

// named gives each use of a type its own name, since they may be cut off at different depths.
func (b *tableBuilder) named(kind string, more ...member) object {
	b.names++
	return append(object{{"type", kind}, {"name", "T" + strconv.Itoa(b.names)}}, more...)
}

// nest builds a type that holds count others, unless it is empty, recursive or too large.
func (b *tableBuilder) nest(key any, count int, build func() any) any {
	if count == 0 || len(b.open) == maxTableDepth || slices.Contains(b.open, key) || len(b.open) > 0 && b.fields+count > maxTableFields {
		return b.json()
	}
	b.open, b.fields = append(b.open, key), b.fields+count
	defer func() { b.open = b.open[:len(b.open)-1] }()
	return build()
}

func (b *tableBuilder) record(key any, count int, field func(i int) object) any {
	return b.nest(key, count, func() any {
		fields := make([]any, count)
		for i := range fields {
			fields[i] = field(i)
		}
		return b.named("record", member{"fields", fields})
	})
}

func column(name string, t any) object { return object{{"name", name}, {"type", t}} }

func (b *tableBuilder) table(root any) *schema.Table {
	if o, _ := root.(object); valueOf[string](o, "type") == "record" {
		return &schema.Table{Avro: printJSON(root)}
	}
	return &schema.Table{Avro: printJSON(b.named("record", member{"fields", []any{column("value", root)}})), Wrapped: true}
}

func (s *avroSchema) Table([]byte) (*schema.Table, error) { return s.table(), nil }

func (s *avroSchema) makeTable() *schema.Table {
	var b tableBuilder
	t := b.table(b.avro(s.root))
	t.Direct = !b.usedJSON && s.root.Type != "bytes"
	return t
}

func (b *tableBuilder) avro(t *avroType) any {
	var annotations object
	if isDecimal(t) {
		annotations = object{{"logicalType", "decimal"}, {"precision", t.Precision}, {"scale", t.Scale}}
	} else if !slices.Contains([]string{"", "json", "decimal"}, t.LogicalType) {
		annotations = object{{"logicalType", t.LogicalType}}
	}
	switch {
	case t.Type == "null":
		return nullable(b.json())
	case t.Precision > maxTablePrecision, t.Type == "fixed" && t.Size < 1:
		return b.json()
	case t.Type == "union":
		return b.avroUnion(t)
	case avroItems(t) != nil:
		return b.nest(t, 1, func() any { return collection(t.Type, b.avro(avroItems(t))) })
	case t.Type == "record":
		return b.record(avroTag(t), len(t.Fields), func(i int) object {
			c := column(t.Fields[i].Name, b.avro(&t.Fields[i].Type))
			if id, ok := t.Fields[i].Props["field-id"].(int64); ok {
				c = append(c, member{"field-id", id})
			}
			return c
		})
	case t.Type == "enum":
		symbols := []any{}
		for _, symbol := range t.Symbols {
			symbols = append(symbols, symbol)
		}
		return b.named(t.Type, member{"symbols", symbols})
	case t.Type == "fixed":
		return b.named(t.Type, append(object{{"size", t.Size}}, annotations...)...)
	}
	return append(object{{"type", t.Type}}, annotations...)
}

func (b *tableBuilder) avroUnion(t *avroType) any {
	null := slices.IndexFunc(t.Branches, func(t avroType) bool { return t.Type == "null" })
	if null < 0 || len(t.Branches) != 2 {
		return nullable(b.json())
	}
	branches := []any{"null", "null"}
	branches[1-null] = b.avro(&t.Branches[1-null])
	return branches
}

func (s *protoSchema) Table(payload []byte) (*schema.Table, error) {
	m, _, err := s.messageOf(payload)
	if err != nil {
		return nil, err
	}
	t, ok := s.tables.Load(m)
	if !ok {
		var b tableBuilder
		t, _ = s.tables.LoadOrStore(m, b.table(b.protoMessage(m)))
	}
	return t.(*schema.Table), nil
}

func (b *tableBuilder) protoMessage(m protoreflect.MessageDescriptor) any {
	switch wellKnown(m) {
	case "":
	case wrapper:
		return b.protoValue(m.Fields().Get(0))
	case "Timestamp":
		return logical("long", "timestamp-micros")
	case "Duration", "FieldMask":
		return "string"
	default:
		return b.json()
	}
	return b.record(m, m.Fields().Len(), func(i int) object {
		switch f := m.Fields().Get(i); {
		case f.IsMap():
			return column(string(f.Name()), collection("map", b.protoValue(f.MapValue())))
		case f.IsList():
			return column(string(f.Name()), collection("array", b.protoValue(f)))
		default:
			return column(string(f.Name()), nullable(b.protoValue(f)))
		}
	})
}

func (b *tableBuilder) protoValue(f protoreflect.FieldDescriptor) any {
	switch kind := f.Kind().String(); kind {
	case "message", "group":
		return b.protoMessage(f.Message())
	case "bool":
		return "boolean"
	case "enum":
		return "string"
	case "int32", "sint32", "sfixed32":
		return "int"
	case "uint64", "fixed64":
		return logical("bytes", "decimal", member{"precision", 20}, member{"scale", 0})
	case "string", "bytes", "float", "double":
		return kind
	}
	return "long"
}

func (s *jsonSchema) Table([]byte) (*schema.Table, error) { return s.table(), nil }

func (s *jsonSchema) makeTable() *schema.Table {
	var b tableBuilder
	return b.table(b.jsonSchema(s.root))
}

// jsonSchema leaves out null: every field and item is nullable.
func (b *tableBuilder) jsonSchema(s *jsonschema.Schema) any {
	isNull := func(s *jsonschema.Schema) bool { return slices.Equal(typesOf(s), []string{"null"}) }
	parts := slices.DeleteFunc(slices.Concat(conjuncts(s), s.AnyOf, s.OneOf), isNull)
	types := missing(typesOf(s), []string{"null"})
	switch {
	case len(s.Properties) > 0 && (s.Types == nil || slices.Equal(types, []string{"object"})) && len(parts) == 0:
		names := slices.Sorted(maps.Keys(s.Properties))
		return b.record(s, len(names), func(i int) object { return column(names[i], nullable(b.jsonSchema(s.Properties[names[i]]))) })
	case len(parts) == 1 && len(s.Properties) == 0 && len(types) != 1:
		return b.nest(s, 1, func() any { return b.jsonSchema(parts[0]) })
	case len(types) != 1, types[0] == "object":
		return b.json()
	case types[0] == "array":
		if prefix, rest := itemsOf(s); len(prefix) == 0 {
			return b.nest(s, 1, func() any { return collection("array", nullable(b.jsonSchema(rest))) })
		}
		return b.json()
	}
	return map[string]string{"integer": "long", "number": "double", "string": "string", "boolean": "boolean"}[types[0]]
}

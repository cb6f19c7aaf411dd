package formats

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/avro"

	"github.com/sluicehq/sluice/internal/schema"
)

type avroType = avro.SchemaNode

type avroSchema struct {
	written  any // the JSON in its order, which the library's tree does not keep
	imported map[string]avroDefinition

	codec  *avro.Schema
	root   *avroType
	named  map[string]*avroType
	unions map[*avroType]map[string]avroBranch // by tag
	table  func() *schema.Table
}

type avroBranch struct {
	*avroType
	tagged bool // another branch looks the same in JSON
}

// avroOptions have logical types decoded as their underlying types: a time.Time cannot show every long.
var avroOptions = []avro.SchemaOpt{
	avro.WithLaxNames(func(string) error { return nil }),
	avro.CustomType{AvroType: "int"}, avro.CustomType{AvroType: "long"}, avro.CustomType{AvroType: "bytes"}, avro.CustomType{AvroType: "fixed"},
}

func parseAvro(text string, imports []schema.Import, strict bool) (s *avroSchema, err error) {
	s = &avroSchema{named: map[string]*avroType{}, unions: map[*avroType]map[string]avroBranch{}}
	var references avroPrinter
	for _, i := range imports {
		v, err := parseJSON(i.Text)
		references.print(v, "")
		if err = cmp.Or(err, references.err); err != nil {
			return nil, fmt.Errorf("reference %q: %w", i.Name, err)
		}
	}
	if s.written, err = parseJSON(text); err != nil {
		return nil, err
	}
	s.imported, s.table = references.defined, sync.OnceValue(s.makeTable)
	p := &avroPrinter{resolve: true, forCodec: true, unique: strict && len(imports) == 0}
	if text = s.print(p); p.err != nil {
		return nil, p.err
	}
	if s.codec, err = avro.Parse(text, avroOptions...); err != nil {
		return nil, err
	}
	s.root = s.codec.Root()
	if s.link(s.root, ""); strict {
		err = s.checkNew()
	}
	return s, err
}

// checkNew applies all of the library's rules. It expands nested defaults without a limit, so those are measured first.
func (s *avroSchema) checkNew() error {
	in := avroInput{avroSchema: s, inDefault: true}
	for _, name := range slices.Sorted(maps.Keys(s.named)) {
		for i, f := range s.named[name].Fields {
			if _, err := in.value(&s.named[name].Fields[i].Type, f.Default, 0); err != nil && f.HasDefault {
				return inField(f.Name, errors.New("its default: "+err.Error()))
			}
		}
	}
	_, err := avro.Parse(s.print(&avroPrinter{resolve: true}))
	return err
}

// link replaces each name in the tree by its definition. The library's ExpandReferences leaves recursive ones.
func (s *avroSchema) link(t *avroType, namespace string) {
	switch {
	case t.Name != "":
		if s.named[avroTag(t)] = t; t.Type == "error" {
			t.Type = "record"
		}
		for i := range t.Fields {
			restoreField(&t.Fields[i])
			s.link(&t.Fields[i].Type, t.Namespace)
		}
	case avroItems(t) != nil:
		s.link(avroItems(t), namespace)
	case t.Branches != nil:
		alike := map[string]int{}
		for i := range t.Branches {
			s.link(&t.Branches[i], namespace)
			alike[avroJSONType(&t.Branches[i])]++
		}
		s.unions[t] = map[string]avroBranch{}
		for i := range t.Branches {
			b := &t.Branches[i]
			s.unions[t][avroTag(b)] = avroBranch{b, alike[avroJSONType(b)] > 1}
		}
	case !slices.Contains(avroPrimitives, t.Type):
		*t = *cmp.Or(s.named[fullName(t.Type, namespace)], s.named[t.Type])
	}
}

// uncheckedProperty takes a field's default and aliases past the library, which has no option
// to accept the wrong ones that older registries hold.
const uncheckedProperty = "unchecked"

func restoreField(f *avro.SchemaField) {
	if text, ok := f.Props[uncheckedProperty].(string); ok {
		v, _ := parseJSON(text) // the printer wrote it
		f.Default, f.HasDefault = v.(object).get("default")
		f.Aliases = texts(v.(object), "aliases")
	}
}

var avroPrimitives = []string{"null", "boolean", "int", "long", "float", "double", "bytes", "string"}

func fullName(name, namespace string) string {
	if namespace == "" || strings.Contains(name, ".") {
		return name
	}
	return namespace + "." + name
}

// avroTag names a branch of a union.
func avroTag(t *avroType) string { return cmp.Or(fullName(t.Name, t.Namespace), t.Type) }

func avroLabel(t *avroType) string { return strings.TrimSpace(t.Type + " " + t.Name) }

// avroItems is nil unless t is an array or map.
func avroItems(t *avroType) *avroType { return cmp.Or(t.Items, t.Values) }

func isDecimal(t *avroType) bool { return t.Precision > 0 }

func avroJSONType(t *avroType) string {
	switch {
	case clockOf(t) != nil, !isDecimal(t) && slices.Contains([]string{"enum", "bytes", "fixed"}, t.Type):
		return "string"
	case isDecimal(t), slices.Contains([]string{"int", "long", "float", "double"}, t.Type):
		return "number"
	case t.Type == "map":
		return "record"
	}
	return t.Type
}

func (s *avroSchema) RecordName([]byte) string { return fullName(s.root.Name, s.root.Namespace) }

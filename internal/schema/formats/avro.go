package formats

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/avro"

	"github.com/sluicehq/sluice/internal/schema"
)

type avroSchema struct {
	root  *avroType
	table func() *schema.Table
}

// avroType is a type with its attributes as written. The library's tree lacks their order,
// and it refuses schemas that older registries hold, such as those with a wrong default.
type avroType struct {
	kind            string // a primitive, record, enum, fixed, array, map or union
	name, namespace string
	attributes      object
	imported        bool

	fields      []avroField
	items       *avroType // of an array or map
	branches    []*avroType
	tagged      []bool // for each branch: another looks the same in JSON
	symbols     []string
	size, scale int
	decimal     bool
	clock       *avroClock
}

type avroField struct {
	name       string
	typ        *avroType
	attributes object
}

func (t *avroType) fullName() string { return strings.TrimPrefix(t.namespace+"."+t.name, ".") }

func (t *avroType) String() string { return strings.TrimSpace(t.kind + " " + t.name) }

// tag names a branch of a union.
func (t *avroType) tag() string { return cmp.Or(t.fullName(), t.kind) }

func (t *avroType) jsonType() string {
	switch {
	case t.clock != nil, !t.decimal && slices.Contains([]string{"enum", "bytes", "fixed"}, t.kind):
		return "string"
	case t.decimal, slices.Contains([]string{"int", "long", "float", "double"}, t.kind):
		return "number"
	case t.kind == "map":
		return "record"
	}
	return t.kind
}

var avroPrimitives = []string{"null", "boolean", "int", "long", "float", "double", "bytes", "string"}

func parseAvro(text string, imports []schema.Import, strict bool) (*avroSchema, error) {
	names, s := avroNames{}, &avroSchema{}
	for _, i := range imports {
		if _, err := names.parse(i.Text); err != nil {
			return nil, fmt.Errorf("reference %q: %w", i.Name, err)
		}
	}
	for _, t := range names {
		t.imported = true
	}
	var err error
	if s.root, err = names.parse(text); err == nil && strict {
		if len(imports) > 0 {
			text = printJSON((&avroPrinter{resolve: true}).print(s.root, ""))
		}
		_, err = avro.Parse(text)
	}
	s.table = sync.OnceValue(s.makeTable)
	return s, err
}

// avroNames are the named types so far.
type avroNames map[string]*avroType

func (n avroNames) parse(text string) (*avroType, error) {
	v, err := parseJSON(text)
	if err != nil {
		return nil, err
	}
	return n.build(v, "")
}

func (n avroNames) build(v any, namespace string) (*avroType, error) {
	switch v := v.(type) {
	case string:
		if slices.Contains(avroPrimitives, v) {
			return &avroType{kind: v}, nil
		}
		if t := n[namespace+"."+v]; t != nil && !strings.Contains(v, ".") {
			return t, nil
		}
		if t := n[v]; t != nil {
			return t, nil
		}
		return nil, fmt.Errorf("unknown type %.100q: define it first, or add a reference", v)
	case []any:
		union := &avroType{kind: "union"}
		for _, branch := range v {
			t, err := n.build(branch, namespace)
			if err != nil {
				return nil, err
			}
			union.branches = append(union.branches, t)
		}
		alike := map[string]int{}
		for _, t := range union.branches {
			alike[t.jsonType()]++
		}
		for _, t := range union.branches {
			union.tagged = append(union.tagged, alike[t.jsonType()] > 1)
		}
		return union, nil
	case object:
		return n.buildObject(v, namespace)
	}
	return nil, errors.New("a type is missing, or is not a name, an object or an array")
}

func (n avroNames) buildObject(o object, namespace string) (t *avroType, err error) {
	t = &avroType{kind: valueOf[string](o, "type"), attributes: o, size: o.int("size"), scale: o.int("scale")}
	logical := valueOf[string](o, "logicalType")
	t.decimal = logical == "decimal" && (t.kind == "bytes" || t.kind == "fixed") && t.scale >= 0 && t.scale <= maxDigits
	if clock := avroClocks[logical]; clock != nil && clock.kind == t.kind {
		t.clock = clock
	}
	switch t.kind {
	case "array", "map":
		t.items, err = n.build(valueOf[any](o, itemsKey(t.kind)), namespace)
	case "record", "error", "enum", "fixed":
		err = n.define(t, namespace)
	default:
		if !slices.Contains(avroPrimitives, t.kind) {
			return n.build(valueOf[any](o, "type"), namespace)
		}
	}
	return t, err
}

func itemsKey(kind string) string {
	if kind == "map" {
		return "values"
	}
	return "items"
}

func (n avroNames) define(t *avroType, namespace string) (err error) {
	t.name, t.namespace = valueOf[string](t.attributes, "name"), namespace
	if own, ok := valueOf[any](t.attributes, "namespace").(string); ok {
		t.namespace = own
	}
	if dot := strings.LastIndexByte(t.name, '.'); dot >= 0 {
		t.namespace, t.name = t.name[:dot], t.name[dot+1:]
	}
	if t.name == "" || len(t.fullName()) > maxNameBytes {
		return fmt.Errorf("a %s needs a name of 1 to %d bytes", t.kind, maxNameBytes)
	}
	n[t.fullName()] = t
	if t.symbols = texts(t.attributes, "symbols"); t.kind == "enum" || t.kind == "fixed" {
		return nil
	}
	t.kind = "record"
	for _, v := range valueOf[[]any](t.attributes, "fields") {
		o, _ := v.(object)
		f := avroField{name: valueOf[string](o, "name"), attributes: o}
		if f.typ, err = n.build(valueOf[any](o, "type"), t.namespace); err != nil {
			return inField(f.name, err)
		}
		t.fields = append(t.fields, f)
	}
	return nil
}

// maxNameBytes bounds a full name, whose namespace each nested type repeats.
const maxNameBytes = 1000

func texts(o object, name string) (out []string) {
	for _, v := range valueOf[[]any](o, name) {
		text, _ := v.(string)
		out = append(out, text)
	}
	return out
}

func (s *avroSchema) RecordName([]byte) string { return s.root.fullName() }

func (s *avroSchema) Text(normalize bool) string {
	return printJSON((&avroPrinter{normalize: normalize}).print(s.root, ""))
}

// Render returns s in a format of the registry's API: Avro "resolved", with its references
// written out, or Protobuf "serialized", as a descriptor in base64. It is "" for any other.
func Render(s schema.Schema, format string) (string, error) {
	if s, ok := s.(*avroSchema); ok && format == "resolved" {
		return printJSON((&avroPrinter{resolve: true}).print(s.root, "")), nil
	}
	if s, ok := s.(*protoSchema); ok && format == "serialized" {
		return s.serialized()
	}
	return "", nil
}

// avroPrinter orders attributes as Avro's Java library does.
type avroPrinter struct {
	normalize, resolve bool
	defined            map[string]bool
}

func (p *avroPrinter) print(t *avroType, namespace string) any {
	out := object{{"type", t.kind}}
	switch {
	case t.kind == "union":
		branches := []any{}
		for _, b := range t.branches {
			branches = append(branches, p.print(b, namespace))
		}
		return branches
	case t.name != "" && (p.defined[t.fullName()] || t.imported && !p.resolve):
		return relativeName(t.fullName(), namespace)
	case t.name != "":
		return p.definition(t, namespace)
	case t.items != nil:
		out = append(out, member{itemsKey(t.kind), p.print(t.items, namespace)})
	}
	if out = append(out, p.properties(t.attributes, avroReserved...)...); len(out) == 1 {
		return t.kind
	}
	return out
}

var avroReserved = []string{"type", "name", "namespace", "doc", "aliases", "fields", "items", "values", "size", "symbols"}

func relativeName(name, namespace string) string {
	if short, ok := strings.CutPrefix(name, namespace+"."); ok && !strings.Contains(short, ".") && !slices.Contains(avroPrimitives, short) {
		return short
	}
	return name
}

func (p *avroPrinter) definition(t *avroType, namespace string) object {
	if p.defined == nil {
		p.defined = map[string]bool{}
	}
	p.defined[t.fullName()] = true
	out, rest := append(t.attributes.only("type"), member{"name", t.name}), t.attributes
	if t.namespace != namespace {
		out = append(out, member{"namespace", t.namespace})
	}
	out = append(out, docOf(rest)...)
	switch t.kind {
	case "enum":
		out, rest = append(out, rest.only("symbols", "default")...), rest.without("default")
	case "fixed":
		out = append(out, rest.only("size")...)
	default:
		fields := []any{}
		for _, f := range t.fields {
			fields = append(fields, p.field(f, t.namespace))
		}
		out = append(out, member{"fields", fields})
	}
	return slices.Concat(out, p.properties(rest, avroReserved...), p.aliases(rest, t.namespace))
}

func (p *avroPrinter) field(f avroField, namespace string) object {
	o := f.attributes
	out := slices.Concat(object{{"name", f.name}, {"type", p.print(f.typ, namespace)}}, docOf(o), p.properties(o.only("default")))
	if order := strings.ToLower(valueOf[string](o, "order")); order != "" && order != "ascending" {
		out = append(out, member{"order", order})
	}
	return slices.Concat(out, p.aliases(o, ""), p.properties(o, "name", "type", "doc", "default", "order", "aliases"))
}

func docOf(o object) object {
	if _, ok := valueOf[any](o, "doc").(string); !ok {
		return nil
	}
	return o.only("doc")
}

func (p *avroPrinter) properties(o object, reserved ...string) object {
	if o = o.without(reserved...); p.normalize {
		return sorted(o).(object)
	}
	return o
}

func (p *avroPrinter) aliases(o object, namespace string) object {
	names := texts(o, "aliases")
	if len(names) == 0 {
		return nil
	}
	if p.normalize {
		slices.Sort(names)
	}
	var list []any
	for _, name := range names {
		list = append(list, relativeName(name, namespace))
	}
	return object{{"aliases", list}}
}

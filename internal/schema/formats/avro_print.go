package formats

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/schema"
)

// maxNameBytes bounds a full name, whose namespace each nested type repeats.
const maxNameBytes = 1000

func (s *avroSchema) Text(normalize bool) string { return s.print(&avroPrinter{normalize: normalize}) }

func (s *avroSchema) print(p *avroPrinter) string {
	p.imported = s.imported
	return printJSON(p.print(s.written, ""))
}

// Render returns s in a format of the registry's API: Avro "resolved", with its references
// written out, or Protobuf "serialized", as a descriptor in base64. It is "" for any other.
func Render(s schema.Schema, format string) (string, error) {
	if s, ok := s.(*avroSchema); ok && format == "resolved" {
		return s.print(&avroPrinter{resolve: true}), nil
	}
	if s, ok := s.(*protoSchema); ok && format == "serialized" {
		return s.serialized()
	}
	return "", nil
}

// avroPrinter rewrites the JSON of a schema as Avro's Java library prints it.
type avroPrinter struct {
	normalize   bool
	resolve     bool // write out imported types
	unique      bool // refuse a second definition of a name
	forCodec    bool // leave out what Java ignores and the library refuses
	collect     bool // only note the definitions, and take any name
	shallow     bool // write only the first definition
	laxDecimals bool // leave out an invalid decimal, which Java ignores

	imported, defined map[string]avroDefinition
	err               error // the first
}

type avroDefinition struct {
	attributes      object
	name, namespace string
}

func (p *avroPrinter) fail(format string, args ...any) {
	p.err = cmp.Or(p.err, fmt.Errorf(format, args...))
}

func (p *avroPrinter) print(v any, namespace string) any {
	switch v := v.(type) {
	case string:
		return p.reference(v, namespace)
	case []any:
		branches := []any{}
		for _, b := range v {
			branches = append(branches, p.print(b, namespace))
		}
		return branches
	case object:
		return p.object(v, namespace)
	}
	p.fail("a type is missing, or is not a name, an object or an array")
	return nil
}

func (p *avroPrinter) reference(name, namespace string) any {
	if slices.Contains(avroPrimitives, name) {
		return name
	}
	for _, full := range []string{fullName(name, namespace), name} {
		_, defined := p.defined[full]
		if d, imported := p.imported[full]; imported && p.resolve {
			return p.definition(d, namespace)
		} else if defined || imported || p.collect {
			return relativeName(full, namespace)
		}
	}
	p.fail("unknown type %.100q: define it first, or add a reference", name)
	return nil
}

func (p *avroPrinter) object(o object, namespace string) any {
	kind, out := valueOf[string](o, "type"), o.only("type")
	switch kind {
	case "record", "error", "enum", "fixed":
		d := avroDefinition{o, valueOf[string](o, "name"), namespace}
		if own, ok := valueOf[any](o, "namespace").(string); ok {
			d.namespace = own
		}
		if dot := strings.LastIndexByte(d.name, '.'); dot >= 0 {
			d.namespace, d.name = d.name[:dot], d.name[dot+1:]
		}
		if d.name == "" || len(d.namespace)+len(d.name) > maxNameBytes {
			p.fail("a %s needs a name of 1 to %d bytes", kind, maxNameBytes)
			return nil
		}
		return p.definition(d, namespace)
	case "array", "map":
		out = append(out, member{itemsKey(kind), p.print(valueOf[any](o, itemsKey(kind)), namespace)})
	default:
		if !slices.Contains(avroPrimitives, kind) {
			return p.print(valueOf[any](o, "type"), namespace)
		}
	}
	if out = append(out, p.typeProperties(o)...); len(out) == 1 {
		return kind
	}
	return out
}

func (p *avroPrinter) typeProperties(o object) object {
	switch {
	case p.laxDecimals && valueOf[string](o, "logicalType") == "decimal" && !validDecimal(o):
	case !p.forCodec:
		return p.properties(o, avroReserved...)
	case valueOf[string](o, "logicalType") == "":
		return o.only(connectName)
	case valueOf[string](o, "logicalType") != "decimal":
		return o.only("logicalType", connectName)
	case validDecimal(o):
		return append(object{{"logicalType", "decimal"}, {"precision", o.int("precision")}, {"scale", o.int("scale")}}, o.only(connectName)...)
	case valueOf[string](o, connectName) == ConnectDecimal:
		return append(object{{connectScale, o.int("scale")}}, o.only(connectName)...)
	}
	return nil
}

func validDecimal(o object) bool {
	most := float64(maxDigits)
	if valueOf[string](o, "type") == "fixed" {
		most = min(most, (8*float64(o.int("size"))-1)*math.Log10(2))
	}
	return o.int("scale") >= 0 && o.int("precision") >= max(1, o.int("scale")) && float64(o.int("precision")) <= most
}

func itemsKey(kind string) string {
	if kind == "map" {
		return "values"
	}
	return "items"
}

func texts(o object, name string) (out []string) {
	for _, v := range valueOf[[]any](o, name) {
		text, _ := v.(string)
		out = append(out, text)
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

func (p *avroPrinter) definition(d avroDefinition, namespace string) any {
	full, o := fullName(d.name, d.namespace), d.attributes
	if _, again := p.defined[full]; again || p.shallow && len(p.defined) > 0 {
		if p.unique {
			p.fail("type %s is defined twice", full)
		}
		return relativeName(full, namespace)
	}
	if p.defined == nil {
		p.defined = map[string]avroDefinition{}
	}
	p.defined[full] = d
	out := append(o.only("type"), member{"name", d.name})
	if d.namespace != namespace {
		out = append(out, member{"namespace", d.namespace})
	}
	out = append(out, docOf(o)...)
	switch kind, fields := valueOf[string](o, "type"), slices.Clone(valueOf[[]any](o, "fields")); {
	case kind == "enum":
		if out = append(out, o.only("symbols")...); valueOf[any](o, "default") != nil && (!p.forCodec || slices.Contains(texts(o, "symbols"), valueOf[string](o, "default"))) {
			out = append(out, o.only("default")...)
		}
		o = o.without("default")
	case kind == "fixed":
		out = append(out, o.only("size")...)
	case fields != nil:
		for i := 0; i < len(fields) && p.err == nil; i++ {
			f, _ := fields[i].(object)
			if fields[i] = p.field(f, d.namespace); p.err != nil {
				p.err = inField(valueOf[string](f, "name"), p.err)
			}
		}
		out = append(out, member{"fields", fields})
	}
	return slices.Concat(out, p.typeProperties(o), p.aliases(o, d.namespace))
}

func (p *avroPrinter) field(o object, namespace string) object {
	out := append(o.only("name"), member{"type", p.print(valueOf[any](o, "type"), namespace)})
	if p.forCodec {
		if unchecked := o.only("default", "aliases"); unchecked != nil {
			out = append(out, member{uncheckedProperty, printJSON(unchecked)})
		}
		return append(out, o.only("field-id")...)
	}
	out = slices.Concat(out, docOf(o), p.properties(o.only("default")))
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
	if v := valueOf[any](o, "aliases"); v != nil && valueOf[[]any](o, "aliases") == nil && !p.forCodec {
		return o.only("aliases") // for the library to refuse
	}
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

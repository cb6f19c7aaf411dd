package formats

import (
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/sluicehq/sluice/internal/schema/datum"
)

func (s *jsonSchema) Read(_, payload []byte) (datum.Value, error) { return readJSON(s.typ(), payload) }

func readJSON(t *datum.Type, text []byte) (datum.Value, error) {
	switch {
	case len(text) > datum.MaxBytes:
		return datum.Value{}, datum.ErrTooLarge
	case !utf8.Valid(text):
		return datum.Value{}, datum.ErrNotUTF8
	}
	return datum.FromJSON(t, text)
}

func (s *jsonSchema) makeType() *datum.Type {
	return jsonTypes{s.document, map[*jsonschema.Schema]*datum.Type{}}.of(s.root)
}

// jsonTypes finds the one type that a JSON Schema allows besides null, or else JSON. Every field
// and item is nullable.
type jsonTypes struct {
	document any
	made     map[*jsonschema.Schema]*datum.Type
}

var jsonKinds = map[string]datum.Kind{"integer": datum.Long, "number": datum.Double, "string": datum.String, "boolean": datum.Boolean}

func (b jsonTypes) of(s *jsonschema.Schema) *datum.Type {
	if t := b.made[s]; t != nil {
		return t
	}
	t := &datum.Type{Kind: datum.JSON}
	b.made[s] = t
	isNull := func(s *jsonschema.Schema) bool { return slices.Equal(typesOf(s), []string{"null"}) }
	parts := slices.DeleteFunc(slices.Concat(conjuncts(s), s.AnyOf, s.OneOf), isNull)
	types := missing(typesOf(s), []string{"null"})
	switch values := missing(valuesOf(s), []string{"null"}); {
	case len(parts) == 1 && len(s.Properties) == 0 && len(types) != 1:
		if target := b.of(parts[0]); target.Target() != t {
			t.Kind, t.Items = datum.Reference, target
		}
	case slices.Equal(types, []string{"array"}):
		b.array(t, s)
	case len(types) == 1 && types[0] != "object":
		t.Kind = jsonKinds[types[0]]
		b.annotate(t, s)
	case len(values) > 0 && !slices.ContainsFunc(values, func(v string) bool { return v[0] != '"' }):
		t.Kind, t.Inferred = datum.String, true
	case s.Types == nil || len(types) == 1:
		t.Inferred = len(parts) > 0
		if s.Title == VariableDecimal {
			t.Annotation = s.Title
		}
		if b.object(t, s); t.Kind == datum.JSON {
			for _, part := range parts {
				t.Branches = append(t.Branches, b.of(part))
			}
		}
	default:
		t.Branches = []*datum.Type{{Kind: datum.JSON}, {Kind: datum.JSON}}
		if b.object(t.Branches[0], s); slices.Contains(types, "array") {
			b.array(t.Branches[1], s)
		}
		for _, name := range types { // a table may have one column for whole numbers and one for fractions
			if name == "integer" || name == "number" {
				t.Branches = append(t.Branches, &datum.Type{Kind: jsonKinds[name]})
			}
		}
	}
	return t
}

// array gives t the items of s, unless that is a tuple.
func (b jsonTypes) array(t *datum.Type, s *jsonschema.Schema) {
	if prefix, rest := itemsOf(s); len(prefix) == 0 {
		t.Kind, t.Items = datum.Array, datum.Nullable(b.of(rest))
	}
}

// object gives t the properties of s and of the schemas that a value must also match.
func (b jsonTypes) object(t *datum.Type, s *jsonschema.Schema) {
	properties := map[string]*datum.Type{}
	all, seen := []*jsonschema.Schema{s}, map[*jsonschema.Schema]bool{}
	for i := 0; i < len(all) && i < maxConjuncts; i++ {
		if seen[all[i]] {
			continue
		}
		seen[all[i]], all = true, append(all, conjuncts(all[i])...)
		for _, name := range slices.Sorted(maps.Keys(all[i].Properties)) {
			t.Kind = datum.Record
			if earlier := properties[name]; earlier == nil || earlier.Target().Kind == datum.JSON {
				properties[name] = b.of(all[i].Properties[name])
			}
		}
	}
	var fields []datum.Field
	for _, name := range slices.Sorted(maps.Keys(properties)) {
		fields = append(fields, datum.Field{Name: name, Type: datum.Nullable(properties[name])})
	}
	t.SetFields(fields...)
}

// maxConjuncts bounds the schemas whose properties are merged.
const maxConjuncts = 100

// annotate notes a format, or the logical type that Connect's converter has put into the title.
func (b jsonTypes) annotate(t *datum.Type, s *jsonschema.Schema) {
	if t.Annotation = s.Title; s.Format != nil && s.Format.Name != "" {
		t.Annotation = s.Format.Name
	} else if !strings.Contains(s.Title, ".") {
		t.Annotation = ""
	}
	switch {
	case t.Annotation == ConnectDecimal:
		setConnectDecimal(t, valueOf[object](b.source(s), "connect.parameters"))
	case t.Kind == datum.String && valueOf[string](b.source(s), "connect.type") == "bytes":
		t.Annotation = ConnectBytes
	}
}

// source returns s as it is written, unless it is in a referenced schema.
func (b jsonTypes) source(s *jsonschema.Schema) object {
	pointer, own := strings.CutPrefix(s.Location, jsonBase+"#/")
	if !own {
		return nil
	}
	at := b.document
	for step := range strings.SplitSeq(pointer, "/") {
		step, _ = url.PathUnescape(step) // the library has escaped it
		switch v := at.(type) {
		case object:
			at, _ = v.get(strings.NewReplacer("~1", "/", "~0", "~").Replace(step))
		case []any:
			if i, err := strconv.Atoi(step); err == nil && 0 <= i && i < len(v) {
				at = v[i]
			}
		}
	}
	o, _ := at.(object)
	return o
}

package formats

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/avro"

	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

type avroType = avro.SchemaNode

type avroSchema struct {
	written  any // the JSON in its order, which the library's tree does not keep
	imported map[string]avroDefinition
	shadowed []schema.Import

	root  *avroType
	named map[string]*avroType
	typ   *datum.Type
}

func parseAvro(text string, imports []schema.Import, strict bool) (s *avroSchema, err error) {
	s = &avroSchema{named: map[string]*avroType{}}
	if err = s.collect(imports); err != nil {
		return nil, err
	}
	if s.written, err = parseSchemaJSON(text, strict); err != nil {
		return nil, err
	}
	if !strict { // Java takes a name before its definition since 1.12
		_, _ = s.define(s.written) // printing finds the same errors
	}
	p := &avroPrinter{resolve: true, forCodec: true, unique: strict && len(imports) == 0}
	if text = s.print(p); p.err != nil {
		return nil, p.err
	}
	parsed, err := avro.Parse(text, avro.WithLaxNames(func(string) error { return nil }))
	if err != nil {
		return nil, err
	}
	s.root = parsed.Root()
	s.link(s.root, "")
	types := avroTypes{named: map[string]*datum.Type{}}
	if s.typ = types.of(s.root); strict {
		err = s.checkNew(types)
	}
	return s, err
}

// checkNew applies all of the library's rules. It expands nested defaults without a limit, so those are measured first.
func (s *avroSchema) checkNew(types avroTypes) error {
	if err := types.checkDefaults(); err != nil {
		return err
	}
	_, err := avro.Parse(s.print(&avroPrinter{resolve: true, laxDecimals: true}), avro.WithLaxNames(checkJavaName))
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
		for i := range t.Branches {
			s.link(&t.Branches[i], namespace)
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

func (s *avroSchema) RecordName([]byte) string { return fullName(s.root.Name, s.root.Namespace) }

// collect notes the types that the imports define. Of two with one name the first counts, as in Java.
func (s *avroSchema) collect(imports []schema.Import) error {
	s.imported = map[string]avroDefinition{}
	for _, i := range imports {
		v, err := parseSchemaJSON(i.Text, false)
		shadowed, failure := s.define(v)
		if err = cmp.Or(err, failure); err != nil {
			return fmt.Errorf("reference %q: %w", i.Name, err)
		}
		if shadowed {
			s.shadowed = append(s.shadowed, i)
		}
	}
	return nil
}

// define adds the types of a document, and reports whether one was there with another definition.
func (s *avroSchema) define(document any) (shadowed bool, _ error) {
	p := avroPrinter{collect: true}
	p.print(document, "")
	for name, d := range p.defined {
		if first, ok := s.imported[name]; !ok {
			s.imported[name] = d
		} else if !shadowed {
			shadowed = first.shape() != d.shape()
		}
	}
	return shadowed, p.err
}

// shape is what a definition itself says about its records, without the named types within it.
func (d avroDefinition) shape() string {
	p := avroPrinter{collect: true, forCodec: true, shallow: true}
	return printJSON(p.definition(d, "").(object).without("doc", "aliases"))
}

func (s *avroSchema) Shadowed() []schema.Import { return s.shadowed }

func (s *avroSchema) Covers(other schema.Schema) bool {
	return s.print(&avroPrinter{resolve: true, forCodec: true}) == other.(*avroSchema).print(&avroPrinter{resolve: true, forCodec: true})
}

var javaName = regexp.MustCompile(`^[\pL_][\pL\p{Nd}_]*$`)

// checkJavaName takes the letters of any script, which the specification does not.
func checkJavaName(name string) error {
	if !javaName.MatchString(name) {
		return fmt.Errorf("invalid name %.100q: use letters, digits and _", name)
	}
	return nil
}

func (s *avroSchema) Reads(writer schema.Schema) []string {
	return compare(s.root, writer.(*avroSchema).root, avroReads)
}

// avroPromotions are the types that each type can also read.
var avroPromotions = map[string][]string{
	"long": {"int"}, "float": {"int", "long"}, "double": {"int", "long", "float"}, "string": {"bytes"}, "bytes": {"string"},
}

// avroReads is Avro's schema resolution, which ignores namespaces and logical types.
func avroReads(c *comparison[*avroType], r, w *avroType) (found problems) {
	switch {
	case w.Type == "union":
		for i := range w.Branches {
			found.add(c.reads(r, &w.Branches[i])...)
		}
	case r.Type == "union":
		found.addf("the reader's union lacks %s", avroLabel(w))
		for i := range r.Branches {
			branch := &r.Branches[i]
			if why := c.reads(branch, w); len(why) == 0 {
				return nil
			} else if branch.Type == w.Type && branch.Name == w.Name {
				found = why
			}
		}
	case slices.Contains(avroPromotions[r.Type], w.Type):
	case r.Type != w.Type, r.Name != w.Name && !hasAlias(r, w):
		found.addf("%s cannot be read as %s", avroLabel(w), avroLabel(r))
	case avroItems(r) != nil:
		return c.reads(avroItems(r), avroItems(w))
	case r.Type == "fixed" && r.Size != w.Size:
		found.addf("%d bytes cannot be read as %d", w.Size, r.Size)
	case r.Type == "enum" && !r.HasEnumDefault:
		for _, symbol := range missing(w.Symbols, r.Symbols) {
			found.addf("the reader's %s has neither the symbol %s nor a default", avroLabel(r), symbol)
		}
	case r.Type == "record":
		return avroReadsFields(c, r, w)
	}
	return found
}

func hasAlias(r, w *avroType) bool {
	return slices.ContainsFunc(r.Aliases, func(alias string) bool {
		return alias == avroTag(w) || r.Namespace+"."+alias == avroTag(w)
	})
}

// missing returns those of wanted that are not in have.
func missing(wanted, have []string) []string {
	have = slices.Sorted(slices.Values(have))
	return slices.DeleteFunc(slices.Clone(wanted), func(s string) bool { _, found := slices.BinarySearch(have, s); return found })
}

func avroReadsFields(c *comparison[*avroType], r, w *avroType) (found problems) {
	written := map[string]*avroType{}
	for i, f := range w.Fields {
		written[f.Name] = &w.Fields[i].Type
	}
	for i, f := range r.Fields {
		from := written[f.Name]
		for _, alias := range f.Aliases {
			if from == nil {
				from = written[alias]
			}
		}
		if from != nil {
			found.addIn(f.Name, c.reads(&r.Fields[i].Type, from)...)
		} else if !f.HasDefault {
			found.addIn(f.Name, errors.New("it has no default, and the writer lacks it"))
		}
	}
	return found
}

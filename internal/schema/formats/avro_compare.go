package formats

import (
	"errors"
	"slices"

	"github.com/sluicehq/sluice/internal/schema"
)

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
	case w.kind == "union":
		for _, branch := range w.branches {
			found.add(c.reads(r, branch)...)
		}
	case r.kind == "union":
		found.addf("the reader's union lacks %s", w)
		for _, branch := range r.branches {
			if why := c.reads(branch, w); len(why) == 0 {
				return nil
			} else if branch.kind == w.kind && branch.name == w.name {
				found = why
			}
		}
	case slices.Contains(avroPromotions[r.kind], w.kind):
	case r.kind != w.kind, r.name != w.name && !hasAlias(r, w):
		found.addf("%s cannot be read as %s", w, r)
	case r.items != nil:
		return c.reads(r.items, w.items)
	case r.kind == "fixed" && r.size != w.size:
		found.addf("%d bytes cannot be read as %d", w.size, r.size)
	case r.kind == "enum" && valueOf[string](r.attributes, "default") == "":
		for _, symbol := range missing(w.symbols, r.symbols) {
			found.addf("the reader's %s has neither the symbol %s nor a default", r, symbol)
		}
	case r.kind == "record":
		return avroReadsFields(c, r, w)
	}
	return found
}

func hasAlias(r, w *avroType) bool {
	return slices.ContainsFunc(texts(r.attributes, "aliases"), func(alias string) bool {
		return alias == w.fullName() || r.namespace+"."+alias == w.fullName()
	})
}

// missing returns those of wanted that are not in have.
func missing(wanted, have []string) []string {
	have = slices.Sorted(slices.Values(have))
	return slices.DeleteFunc(slices.Clone(wanted), func(s string) bool { _, found := slices.BinarySearch(have, s); return found })
}

func avroReadsFields(c *comparison[*avroType], r, w *avroType) (found problems) {
	written := map[string]*avroType{}
	for _, f := range w.fields {
		written[f.name] = f.typ
	}
	for _, f := range r.fields {
		from := written[f.name]
		for _, alias := range texts(f.attributes, "aliases") {
			if from == nil {
				from = written[alias]
			}
		}
		if from != nil {
			found.addIn(f.name, c.reads(f.typ, from)...)
		} else if _, ok := f.attributes.get("default"); !ok {
			found.addIn(f.name, errors.New("it has no default, and the writer lacks it"))
		}
	}
	return found
}

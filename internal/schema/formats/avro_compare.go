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

package formats

import (
	"encoding/json"
	"errors"
	"maps"
	"math/big"
	"regexp"
	"slices"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/sluicehq/sluice/internal/schema"
)

// A reader reads a writer if it accepts all that the writer accepts. That is decided keyword
// by keyword, and a case that cannot be shown that way counts as incompatible.

type jsonComparison = comparison[*jsonschema.Schema]

var anything, nothing = &jsonschema.Schema{Bool: new(true)}, &jsonschema.Schema{Bool: new(false)}

func (s *jsonSchema) Reads(writer schema.Schema) []string {
	for _, err := range []error{s.unchecked, writer.(*jsonSchema).unchecked} {
		if err != nil {
			return []string{"a schema has rules that cannot be compared: " + err.Error()}
		}
	}
	return compare(s.root, writer.(*jsonSchema).root, jsonReads)
}

// subschema reads a keyword that is missing, a boolean or a schema.
func subschema(v any) *jsonschema.Schema {
	if s, _ := v.(*jsonschema.Schema); s != nil {
		return s
	}
	if v == false {
		return nothing
	}
	return anything
}

// conjuncts are the schemas that a value of s must also match.
func conjuncts(s *jsonschema.Schema) []*jsonschema.Schema {
	all := append([]*jsonschema.Schema{s.Ref, s.RecursiveRef}, s.AllOf...)
	if s.DynamicRef != nil {
		all = append(all, s.DynamicRef.Ref)
	}
	return slices.DeleteFunc(all, func(s *jsonschema.Schema) bool { return s == nil })
}

func itemsOf(s *jsonschema.Schema) (prefix []*jsonschema.Schema, rest *jsonschema.Schema) {
	if tuple, ok := s.Items.([]*jsonschema.Schema); ok {
		return tuple, subschema(s.AdditionalItems)
	}
	if s.Items != nil {
		return nil, subschema(s.Items)
	}
	return s.PrefixItems, subschema(s.Items2020)
}

func dependenciesOf(s *jsonschema.Schema) (map[string][]string, map[string]*jsonschema.Schema) {
	required, schemas := map[string][]string{}, map[string]*jsonschema.Schema{}
	maps.Copy(required, s.DependentRequired)
	maps.Copy(schemas, s.DependentSchemas)
	for name, v := range s.Dependencies {
		if names, ok := v.([]string); ok {
			required[name] = names
		} else {
			schemas[name] = subschema(v)
		}
	}
	return required, schemas
}

// valuesOf returns the JSON of the enum or const; nil without either.
func valuesOf(s *jsonschema.Schema) (texts []string) {
	var values []any
	if s.Const != nil {
		values = []any{*s.Const}
	} else if s.Enum != nil {
		values = s.Enum.Values
	}
	for _, v := range values {
		text, _ := json.Marshal(v) // it was decoded from JSON
		texts = append(texts, string(text))
	}
	return texts
}

func typesOf(s *jsonschema.Schema) []string {
	if s.Types != nil {
		return s.Types.ToStrings()
	}
	if values := valuesOf(s); values != nil && !slices.ContainsFunc(values, func(v string) bool { return v[0] != '"' }) {
		return []string{"string"}
	}
	return []string{"null", "boolean", "number", "string", "array", "object"}
}

func jsonReads(c *jsonComparison, r, w *jsonschema.Schema) (found problems) {
	switch {
	case w.Bool != nil && !*w.Bool, r.Bool != nil && *r.Bool:
		return nil
	case r.Bool != nil:
		return problems{errors.New("the reader does not allow it")}
	}
	found = jsonReadsKeywords(c, r, w)
	for _, part := range conjuncts(r) {
		found.add(c.reads(part, w)...)
	}
	found.add(jsonReadsAsOneOf(c, r.AnyOf, w)...)
	found.add(jsonReadsAsOneOf(c, r.OneOf, w)...)
	if len(found) == 0 {
		return nil
	}
	// The writer is no wider than any of its conjuncts, or than all of its alternatives together.
	for _, part := range conjuncts(w) {
		if why := c.reads(r, part); len(why) == 0 {
			return nil
		} else if part == w.Ref {
			found = why
		}
	}
	for _, alternatives := range [][]*jsonschema.Schema{w.AnyOf, w.OneOf} {
		if len(alternatives) > 0 && !slices.ContainsFunc(alternatives, func(w *jsonschema.Schema) bool { return len(c.reads(r, w)) > 0 }) {
			return nil
		}
	}
	return found
}

// jsonReadsAsOneOf looks for one of readers that reads w, or for one for each of its cases.
func jsonReadsAsOneOf(c *jsonComparison, readers []*jsonschema.Schema, w *jsonschema.Schema) (found problems) {
	unread := func(w *jsonschema.Schema) bool {
		found = problems{errors.New("none of the reader's alternatives accepts all that the writer allows")}
		for _, r := range readers {
			if why := c.reads(r, w); len(why) == 0 {
				return false
			} else if slices.Equal(typesOf(r), typesOf(w)) {
				found = why
			}
		}
		return true
	}
	if len(readers) == 0 || !unread(w) {
		return nil
	}
	var byType []*jsonschema.Schema
	if w.Types != nil && len(typesOf(w)) > 1 {
		for _, name := range typesOf(w) {
			one := *w
			one.Types = new(jsonschema.Types)
			one.Types.Add(name)
			byType = append(byType, &one)
		}
	}
	for _, cases := range [][]*jsonschema.Schema{byType, w.AnyOf, w.OneOf} {
		if len(cases) > 0 && !slices.ContainsFunc(cases, unread) {
			return nil
		}
	}
	return found
}

func jsonReadsKeywords(c *jsonComparison, r, w *jsonschema.Schema) (found problems) {
	read, written := typesOf(r), typesOf(w)
	if slices.Contains(read, "number") {
		read = append(read, "integer")
	}
	if lacking := missing(written, read); len(lacking) > 0 {
		found.addf("%s cannot be read as %s", strings.Join(lacking, ", "), strings.Join(typesOf(r), ", "))
		return found
	}
	if allowed, values := valuesOf(r), valuesOf(w); allowed != nil {
		found.stricter("enum", values == nil)
		for _, value := range missing(values, allowed) {
			found.addf("the reader's enum lacks %.100s", value)
		}
	}
	found.stricter("not", r.Not != nil && (w.Not == nil || len(c.reads(w.Not, r.Not)) > 0))
	if r.If != nil {
		found.stricter("if", w.If == nil || len(c.reads(r.If, w.If))+len(c.reads(w.If, r.If)) > 0)
		found.stricter("then", narrower(c, r.Then, w.Then))
		found.stricter("else", narrower(c, r.Else, w.Else))
	}
	for _, name := range written {
		switch name {
		case "string":
			found.counts("Length", r.MinLength, w.MinLength, r.MaxLength, w.MaxLength)
			found.stricter("pattern", r.Pattern != nil && (w.Pattern == nil || r.Pattern.String() != w.Pattern.String()))
		case "number", "integer":
			found.stricter("maximum", tighter(1, r.Maximum, r.ExclusiveMaximum, w.Maximum, w.ExclusiveMaximum))
			found.stricter("minimum", tighter(-1, r.Minimum, r.ExclusiveMinimum, w.Minimum, w.ExclusiveMinimum))
			found.stricter("multipleOf", r.MultipleOf != nil && (w.MultipleOf == nil || !new(big.Rat).Quo(w.MultipleOf, r.MultipleOf).IsInt()))
		case "array":
			found.add(jsonReadsArray(c, r, w)...)
		case "object":
			found.add(jsonReadsProperties(c, r, w)...)
			found.add(jsonReadsObject(c, r, w)...)
		}
	}
	return found
}

func narrower(c *jsonComparison, r, w any) bool { return len(c.reads(subschema(r), subschema(w))) > 0 }

func (p *problems) stricter(keyword string, is bool) {
	if is {
		p.addf("the reader's %s is new or stricter", keyword)
	}
}

func (p *problems) counts(of string, readMin, writtenMin, readMax, writtenMax *int) {
	p.stricter("min"+of, readMin != nil && *readMin > 0 && (writtenMin == nil || *writtenMin < *readMin))
	p.stricter("max"+of, readMax != nil && (writtenMax == nil || *writtenMax > *readMax))
}

// tighter compares upper bounds if sign is 1, and lower ones if it is -1.
func tighter(sign int, r, rExclusive, w, wExclusive *big.Rat) bool {
	within := func(bound, limit *big.Rat) bool { return bound != nil && sign*bound.Cmp(limit) <= 0 }
	return r != nil && !within(w, r) && !within(wExclusive, r) ||
		rExclusive != nil && !within(wExclusive, rExclusive) && (w == nil || within(rExclusive, w))
}

func jsonReadsArray(c *jsonComparison, r, w *jsonschema.Schema) (found problems) {
	found.counts("Items", r.MinItems, w.MinItems, r.MaxItems, w.MaxItems)
	found.counts("Contains", r.MinContains, w.MinContains, r.MaxContains, w.MaxContains)
	found.stricter("uniqueItems", r.UniqueItems && !w.UniqueItems)
	found.stricter("contains", r.Contains != nil && (w.Contains == nil || narrower(c, r.Contains, w.Contains)))
	found.stricter("unevaluatedItems", narrower(c, r.UnevaluatedItems, w.UnevaluatedItems))
	read, readRest := itemsOf(r)
	written, writtenRest := itemsOf(w)
	read, written = append(slices.Clip(read), readRest), append(slices.Clip(written), writtenRest)
	for i := range max(len(read), len(written)) {
		found.add(c.reads(read[min(i, len(read)-1)], written[min(i, len(written)-1)])...)
	}
	return found
}

// propertyOf is the schema that s has for a name.
func propertyOf(s *jsonschema.Schema, name string) *jsonschema.Schema {
	if p := s.Properties[name]; p != nil {
		return p
	}
	var first *jsonschema.Schema
	for pattern, p := range s.PatternProperties {
		if re, linear := pattern.(*regexp.Regexp); linear && re.MatchString(name) && (first == nil || p.Location < first.Location) {
			first = p
		}
	}
	switch {
	case first != nil:
		return first
	case s.AdditionalProperties == nil && len(conjuncts(s))+len(s.AnyOf)+len(s.OneOf) == 0:
		return subschema(s.UnevaluatedProperties)
	}
	return subschema(s.AdditionalProperties)
}

func jsonReadsProperties(c *jsonComparison, r, w *jsonschema.Schema) (found problems) {
	names := slices.AppendSeq(slices.Collect(maps.Keys(r.Properties)), maps.Keys(w.Properties))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		written := propertyOf(w, name)
		why := c.reads(propertyOf(r, name), written)
		if len(why) > 0 && written == anything {
			why = problems{errors.New("the writer allows any value here, since its additionalProperties is not false")}
		}
		found.addIn(name, why...)
	}
	for _, name := range missing(r.Required, w.Required) {
		if propertyOf(r, name).Default == nil {
			found.addIn(name, errors.New("the reader requires it without a default, and the writer does not"))
		}
	}
	return found
}

func jsonReadsObject(c *jsonComparison, r, w *jsonschema.Schema) (found problems) {
	found.counts("Properties", r.MinProperties, w.MinProperties, r.MaxProperties, w.MaxProperties)
	found.stricter("additionalProperties", narrower(c, r.AdditionalProperties, w.AdditionalProperties))
	found.stricter("unevaluatedProperties", narrower(c, r.UnevaluatedProperties, w.UnevaluatedProperties))
	found.stricter("propertyNames", narrower(c, r.PropertyNames, w.PropertyNames))
	patterns := map[string][2]any{}
	for side, s := range []*jsonschema.Schema{r, w} {
		for pattern, p := range s.PatternProperties {
			pair, ok := patterns[pattern.String()]
			if !ok {
				pair = [2]any{r.AdditionalProperties, w.AdditionalProperties}
			}
			pair[side] = p
			patterns[pattern.String()] = pair
		}
	}
	for pattern, pair := range patterns {
		found.stricter("rule for properties like "+pattern, narrower(c, pair[0], pair[1]))
	}
	readNames, readSchemas := dependenciesOf(r)
	writtenNames, writtenSchemas := dependenciesOf(w)
	for name, needed := range readNames {
		found.stricter("dependency of "+name, len(missing(needed, slices.Concat(writtenNames[name], w.Required))) > 0)
	}
	for name, s := range readSchemas {
		found.stricter("dependency of "+name, narrower(c, s, writtenSchemas[name]))
	}
	return found
}

package formats

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/internal/schema"
)

// repair is how much of a JSON Schema is changed before the library, which is stricter than Java's, gets it.
// Each includes those before it. A record is JSON whatever its schema says, so it can always be read.
type repair int

const (
	noRepair        repair = iota
	sameRules              // other spellings of the same rules
	dropConstraints        // keeps what columns are made of
	dropOutsideRefs
	dropRefs
	dropAll
)

// jsonLoader is the only place where a $ref is looked for.
type jsonLoader struct {
	imports []schema.Import
	repair  repair
}

// importQuery ends the URL of an import, before its index.
const importQuery = "?import="

func (l jsonLoader) root(document any) any {
	var direct []int
	for at, i := range l.imports {
		if i.Direct {
			direct = append(direct, at)
		}
	}
	return l.prepare(document, direct)
}

func (l jsonLoader) Load(address string) (any, error) {
	at, err := l.find(address)
	if err != nil {
		return nil, err
	}
	v, err := parseSchemaJSON(l.imports[at].Text, false)
	return l.prepare(v, l.imports[at].Uses), err
}

// find gets a $ref that is no reference's name resolved against its schema's $id, so the longest name at its end counts.
func (l jsonLoader) find(address string) (int, error) {
	_, index, _ := strings.Cut(address, importQuery)
	if at, err := strconv.Atoi(index); err == nil && at >= 0 && at < len(l.imports) {
		return at, nil
	}
	best, longest, err := 0, 0, errors.New("it is not among the schema's references, and files and URLs are never opened")
	for at, i := range l.imports {
		switch name := strings.TrimSuffix(strings.TrimLeft(i.Name, "./"), "#"); {
		case name == "" || !strings.HasSuffix("/"+address, "/"+name):
		case len(name) > longest:
			best, longest, err = at, len(name), nil
		case len(name) == longest && i.Text != l.imports[best].Text:
			err = fmt.Errorf("%w: it may be the reference %q or %q", schema.ErrAmbiguous, l.imports[best].Name, i.Name)
		}
	}
	return best, err
}

// jsonDocument is one text on its way to the library.
type jsonDocument struct {
	jsonLoader
	uses   []int
	draft4 bool
	seen   map[string]int // ids and anchors
}

func (l jsonLoader) prepare(document any, uses []int) any {
	o, isObject := document.(object)
	if l.repair == dropAll && isObject {
		return map[string]any{}
	}
	d, v := jsonDocument{l, uses, strings.Contains(valueOf[string](o, "$schema"), "draft-04"), map[string]int{}}, withMaps(document)
	d.visit(v, &url.URL{Scheme: "registry", Host: "registry", Path: "/schema"})
	return v
}

func (d jsonDocument) visit(v any, base *url.URL) {
	list, _ := v.([]any)
	for _, item := range list {
		d.visit(item, base)
	}
	o, ok := v.(map[string]any)
	if !ok {
		return
	}
	if d.repair >= sameRules {
		d.respell(o)
		base = d.separateID(o, base)
	}
	if d.repair >= dropConstraints {
		keepStructure(o)
	}
	d.bind(o)
	for _, keyword := range slices.Sorted(maps.Keys(o)) {
		switch keyword {
		case "enum", "const", "default", "examples":
		case "properties", "patternProperties", "definitions", "$defs", "dependencies", "dependentSchemas", "dependentRequired":
			named, _ := o[keyword].(map[string]any)
			for _, name := range slices.Sorted(maps.Keys(named)) {
				d.visit(named[name], base)
			}
		default:
			d.visit(o[keyword], base)
		}
	}
}

// bind points a $ref to the reference of that name in its own document: another may have the name for another schema.
func (d jsonDocument) bind(o map[string]any) {
	ref, _ := o["$ref"].(string)
	name, fragment, _ := strings.Cut(ref, "#")
	own := slices.IndexFunc(d.uses, func(at int) bool { return path.Clean(strings.TrimSuffix(d.imports[at].Name, "#")) == path.Clean(name) })
	switch {
	case d.repair >= dropRefs, d.repair >= dropOutsideRefs && name != "" && own < 0:
		delete(o, "$ref")
	case name != "" && own >= 0:
		at := url.URL{Scheme: "registry", Host: "registry", Path: "/" + strings.TrimLeft(name, "./")}
		o["$ref"] = fmt.Sprint(at.String(), importQuery, d.uses[own], "#", fragment)
	}
}

// separateID makes a repeated id or anchor unique, and returns the base of what is within o.
func (d jsonDocument) separateID(o map[string]any, base *url.URL) *url.URL {
	keyword := "$id"
	if d.draft4 {
		keyword = "id"
	}
	id, _ := o[keyword].(string)
	at, err := base.Parse(id)
	if id == "" || err != nil || strings.HasPrefix(id, "#/") {
		delete(o, keyword)
	} else if d.seen[at.String()]++; d.seen[at.String()] == 1 {
		base = at
	} else if at.Fragment != "" || o["definitions"] == nil && o["$defs"] == nil && at.String() == base.String() {
		delete(o, keyword)
	} else {
		at.RawQuery = fmt.Sprint("copy=", d.seen[at.String()])
		o[keyword], base = at.String(), at
	}
	if anchor, ok := o["$anchor"].(string); ok {
		if d.seen[base.String()+"#"+anchor]++; d.seen[base.String()+"#"+anchor] > 1 {
			delete(o, "$anchor")
		}
	}
	return base
}

func keepIf[T any](o map[string]any, keywords ...string) {
	for _, keyword := range keywords {
		if _, ok := o[keyword].(T); !ok {
			delete(o, keyword)
		}
	}
}

// respell corrects what only the meta-schema objects to.
func (d jsonDocument) respell(o map[string]any) {
	keepIf[string](o, "title", "description", "$comment", "format")
	keepIf[bool](o, "deprecated", "readOnly", "writeOnly")
	keepIf[[]any](o, "examples")
	for _, keyword := range []string{"required", "enum", "type"} {
		if list, ok := o[keyword].([]any); ok {
			seen := map[string]int{}
			o[keyword] = slices.DeleteFunc(list, func(v any) bool {
				text := fmt.Sprintf("%T %#v", v, v)
				seen[text]++
				return seen[text] > 1
			})
			if len(list) == 0 && keyword == "required" {
				delete(o, keyword)
			}
		}
	}
	for flag, bound := range map[string]string{"exclusiveMinimum": "minimum", "exclusiveMaximum": "maximum"} {
		if on, old := o[flag].(bool); old && !d.draft4 {
			if delete(o, flag); on && o[bound] != nil {
				o[flag] = o[bound]
			}
		}
	}
}

var (
	jsonTypeNames   = []any{"null", "boolean", "integer", "number", "string", "array", "object"}
	jsonConstraints = strings.Fields(`$schema $vocabulary pattern minLength maxLength minimum maximum exclusiveMinimum exclusiveMaximum multipleOf
		minItems maxItems uniqueItems contains minProperties maxProperties propertyNames dependencies dependentRequired not`)
)

func keepStructure(o map[string]any) {
	maps.DeleteFunc(o, func(keyword string, v any) bool {
		list, isList := v.([]any)
		return v == nil || isList && len(list) == 0 || slices.Contains(jsonConstraints, keyword)
	})
	keepIf[[]any](o, "required", "enum", "allOf", "anyOf", "oneOf")
	keepIf[map[string]any](o, "properties", "patternProperties", "definitions")
	if o["prefixItems"] != nil { // without $schema, items would be taken for all of them
		delete(o, "items")
	}
	types, isList := o["type"].([]any)
	if !isList {
		types = []any{o["type"]}
	}
	if slices.ContainsFunc(types, func(t any) bool { return !slices.Contains(jsonTypeNames, t) }) {
		delete(o, "type")
	}
}

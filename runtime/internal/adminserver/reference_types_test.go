package adminserver

import (
	"cmp"
	"encoding/json"
	"maps"
	"path"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// describe adds route descriptions from a file of their own:
//
//	var _ = describe(map[string]routeDoc{"GET /api/v1/things": {...}})
//
// The meanings of their fields go in testdata/fields_AREA.txt.
func describe(docs map[string]routeDoc) bool {
	maps.Copy(routeDocs, docs)
	return true
}

func fieldMeanings(t *testing.T) string {
	files, err := filepath.Glob("testdata/fields*.txt")
	if err != nil {
		t.Fatal(err)
	}
	var all strings.Builder
	for _, f := range files {
		all.WriteString(testdata(t, filepath.Base(f)) + "\n")
	}
	return all.String()
}

func capitalized(s string) string { return strings.ToUpper(s[:1]) + s[1:] }

// register names an object type as Go does. Page[Topic] is TopicPage, and if two
// packages use one name, the type that is met later gets its package as a prefix.
func (r *reference) register(t reflect.Type) string {
	if name, ok := r.names[t]; ok {
		return name
	}
	if t.Name() == "" {
		r.t.Fatalf("%s needs a name", t)
	}
	name, argument, generic := strings.Cut(capitalized(t.Name()), "[")
	if generic {
		name = capitalized(strings.Trim(argument[strings.LastIndex(argument, ".")+1:], "[]")) + name
	}
	if r.byName[name] != nil || slices.Contains([]string{"RunState", "Get", "Post", "Input"}, name) { // those four are in api.d.ts
		name = capitalized(path.Base(t.PkgPath())) + name
	}
	if known := r.byName[name]; known != nil {
		r.t.Errorf("%s and %s have one name: give one a stand-in", known, t)
	}
	r.byName[name], r.names[t], r.objects = t, name, append(r.objects, t)
	return name
}

func isAnyJSON(t reflect.Type) bool {
	return t.Kind() == reflect.Interface || t == reflect.TypeFor[json.RawMessage]()
}

func isBytes(t reflect.Type) bool {
	return t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8
}

func hasJSONOption(f reflect.StructField, option string) bool {
	return slices.Contains(strings.Split(f.Tag.Get("json"), ",")[1:], option)
}

func isQuoted(f reflect.StructField) bool { return hasJSONOption(f, "string") }

// jsonField is a member of a JSON object.
type jsonField struct {
	name, meaning string
	typ           reflect.Type
	optional      bool // left out when empty, and so never null
}

// jsonFields lists the members that encoding/json writes for t, with those of embedded structs.
func (r *reference) jsonFields(t reflect.Type) []jsonField {
	var own, promoted []jsonField
	for f := range t.Fields() {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		switch {
		case name == "-" || !f.IsExported() && !f.Anonymous:
		case f.Anonymous && name == "":
			inner, pointer := f.Type, f.Type.Kind() == reflect.Pointer
			if pointer {
				inner = inner.Elem()
			}
			for _, p := range r.jsonFields(cmp.Or(standIns[inner], inner)) {
				p.optional = p.optional || pointer
				promoted = append(promoted, p)
			}
		default:
			name = cmp.Or(name, f.Name)
			optional := hasJSONOption(f, "omitzero") || hasJSONOption(f, "omitempty") && f.Type.Kind() != reflect.Struct
			switch {
			case !isQuoted(f):
			case f.Type.Kind() == reflect.Pointer:
				f.Type = reflect.TypeFor[*string]()
			default:
				f.Type = reflect.TypeFor[string]()
			}
			own = append(own, jsonField{name, r.meanings[r.names[t]+"."+name], f.Type, optional})
		}
	}
	promoted = slices.DeleteFunc(promoted, func(p jsonField) bool {
		return slices.ContainsFunc(own, func(f jsonField) bool { return f.name == p.name })
	})
	return append(promoted, own...)
}

// parameter is a query parameter of a route.
type parameter struct{ name, meaning string }

var (
	parenthesized = regexp.MustCompile(`\([^)]*\)`)
	parameterName = regexp.MustCompile("`([a-z][A-Za-z0-9_.-]*)`")
	clauseEnd     = regexp.MustCompile(`[;.] `)
)

// parameters reads doc.query, which has the form "`a`: meaning; `b` (example) and `c`: meaning".
func (doc routeDoc) parameters() []parameter {
	var list []parameter
	for _, clause := range clauseEnd.Split(doc.query, -1) {
		if !strings.HasPrefix(clause, "`") {
			if len(list) > 0 {
				list[len(list)-1].meaning += "; " + clause
			}
			continue
		}
		names, _, _ := strings.Cut(parenthesized.ReplaceAllString(clause, ""), ":")
		for _, m := range parameterName.FindAllStringSubmatch(names, -1) {
			if !slices.ContainsFunc(list, func(p parameter) bool { return p.name == m[1] }) {
				list = append(list, parameter{m[1], strings.TrimPrefix(clause, m[0]+": ")})
			}
		}
	}
	return list
}

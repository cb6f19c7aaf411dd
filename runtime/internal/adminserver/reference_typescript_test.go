package adminserver

import (
	"fmt"
	"reflect"
	"strings"
)

const typeScriptPreface = `// Generated: SLUICE_ACCEPT=1 go test ./runtime/internal/adminserver -run Reference
// The JSON of the admin API, for tsc. In JSDoc: API.Status, API.Get['/api/v1/status'].

export as namespace API;

/** A request may leave out any field. */
export type Input<T> = T extends (infer E)[] ? Input<E>[] : T extends object ? { [K in keyof T]?: Input<T[K]> } : T;
`

// typeScriptOf is the TypeScript type of what reference.schema returned.
func typeScriptOf(schema jsonObject) string {
	if ref, ok := schema["$ref"].(string); ok {
		return strings.TrimPrefix(ref, schemaPath)
	}
	if either, ok := schema["anyOf"].([]any); ok {
		return typeScriptOf(either[0].(jsonObject)) + " | null"
	}
	kind, _ := schema["type"].(string)
	orNull := ""
	if kinds, ok := schema["type"].([]string); ok {
		kind, orNull = kinds[0], " | null"
	}
	switch kind {
	case "":
		return "unknown"
	case "integer":
		kind = "number"
	case "array":
		if kind = typeScriptOf(schema["items"].(jsonObject)); strings.Contains(kind, "|") {
			kind = "(" + kind + ")"
		}
		kind += "[]"
	case "object":
		kind = "{ [key: string]: never }"
		if values, ok := schema["additionalProperties"].(jsonObject); ok {
			kind = "{ [key: string]: " + typeScriptOf(values) + " }"
		}
	}
	return kind + orNull
}

// typeScript is the console's api.d.ts. It is called once every object type is registered.
func (r *reference) typeScript(table []route) string {
	var gets, posts, objects strings.Builder
	typeOf := func(v any) string { return typeScriptOf(r.schema(reflect.TypeOf(v), false)) }
	for _, to := range table {
		doc := routeDocs[to.pattern]
		_, path, _ := strings.Cut(to.pattern, " ")
		if _, plain := doc.response.(string); plain {
			continue
		}
		if doc.request == nil {
			fmt.Fprintf(&gets, "  '%s': %s;\n", path, typeOf(doc.response))
		} else {
			fmt.Fprintf(&posts, "  '%s': { request: Input<%s>; response: %s };\n", path, typeOf(doc.request), typeOf(doc.response))
		}
	}
	for _, t := range r.objects {
		fmt.Fprintf(&objects, "\nexport interface %s {\n", r.names[t])
		for _, f := range r.jsonFields(t) {
			if f.meaning != "" {
				fmt.Fprintf(&objects, "  /** %s */\n", strings.ReplaceAll(withoutLinks(f.meaning), "*/", "* /"))
			}
			if strings.ContainsAny(f.name, ".-") {
				f.name = "'" + f.name + "'"
			}
			if f.optional {
				f.name += "?"
			}
			fmt.Fprintf(&objects, "  %s: %s;\n", f.name, typeScriptOf(r.schema(f.typ, f.optional)))
		}
		objects.WriteString("}\n")
	}
	return fmt.Sprintf("%s\n/** The answer of each GET route. */\nexport interface Get {\n%s}\n\n/** The body and the answer of each POST route. */\nexport interface Post {\n%s}\n\nexport type RunState = '%s';\n%s",
		typeScriptPreface, &gets, &posts, strings.Join(apiStates, "' | '"), &objects)
}

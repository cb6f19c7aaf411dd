package adminserver

import (
	"cmp"
	"encoding"
	"encoding/json"
	"reflect"
	"regexp"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

var _ = describe(map[string]routeDoc{
	"GET /api/v1/openapi.json": {summary: "This API as an OpenAPI 3.1 document.", response: "`application/json`"},
})

type jsonObject = map[string]any

var apiStates = []string{"STARTING", "RUNNING", "BACKOFF", "FAILED", "STOPPING", "STOPPED", "DONE"}

// schema is the JSON Schema of t. A nil pointer, slice or map is null unless it is omitted.
func (r *reference) schema(t reflect.Type, omitted bool) jsonObject {
	nullable := func(kind string) any {
		if omitted {
			return kind
		}
		return []string{kind, "null"}
	}
	switch t = cmp.Or(standIns[t], t); {
	case t.Kind() == reflect.Pointer && omitted:
		return r.schema(t.Elem(), false)
	case t.Kind() == reflect.Pointer:
		return jsonObject{"anyOf": []any{r.schema(t.Elem(), true), jsonObject{"type": "null"}}}
	case t == reflect.TypeFor[time.Time]():
		return jsonObject{"type": "string", "format": "date-time"}
	case t == reflect.TypeFor[agent.State]():
		return jsonObject{"$ref": schemaPath + "RunState"}
	case isAnyJSON(t):
		return jsonObject{}
	case t.Kind() == reflect.String, t.Implements(reflect.TypeFor[encoding.TextMarshaler]()):
		return jsonObject{"type": "string"}
	case isBytes(t):
		return jsonObject{"type": nullable("string"), "contentEncoding": "base64"}
	}
	switch t.Kind() {
	case reflect.Slice, reflect.Array:
		return jsonObject{"type": nullable("array"), "items": r.schema(t.Elem(), false)}
	case reflect.Map:
		return jsonObject{"type": nullable("object"), "additionalProperties": r.schema(t.Elem(), false)}
	case reflect.Bool:
		return jsonObject{"type": "boolean"}
	case reflect.Float32, reflect.Float64:
		return jsonObject{"type": "number"}
	case reflect.Struct:
		if t.NumField() == 0 {
			return jsonObject{"type": "object"}
		}
		return jsonObject{"$ref": schemaPath + r.names[t]}
	}
	if t.Size() <= 4 && t.Kind() != reflect.Uint32 {
		return jsonObject{"type": "integer", "format": "int32"}
	}
	return jsonObject{"type": "integer", "format": "int64"}
}

const schemaPath = "#/components/schemas/"

// objectSchema leaves objects open to fields that later releases add. Requests require no field.
func (r *reference) objectSchema(t reflect.Type) jsonObject {
	properties, required := jsonObject{}, []string{}
	for _, f := range r.jsonFields(t) {
		s := r.schema(f.typ, f.optional)
		if f.meaning != "" {
			s["description"] = withoutLinks(f.meaning)
		}
		properties[f.name] = s
		if !f.optional && !r.requests[t] {
			required = append(required, f.name)
		}
	}
	s := jsonObject{"type": "object", "properties": properties}
	if len(required) > 0 {
		s["required"] = required
	}
	return s
}

var (
	markdownLink = regexp.MustCompile(`\[([^\]]+)\]\([^)]+\)`)
	mediaType    = regexp.MustCompile("`([a-z]+/[a-z0-9.+-]+)`")
	errorStatus  = regexp.MustCompile(`^([45]\d\d) (.*)`)
	pathWildcard = regexp.MustCompile(`\{(\w+)(\.\.\.)?\}`)
	wordOfPath   = regexp.MustCompile(`[A-Za-z0-9]+`)
)

// withoutLinks drops links, which are relative to docs/reference.
func withoutLinks(markdown string) string { return markdownLink.ReplaceAllString(markdown, "$1") }

func jsonContent(schema jsonObject) jsonObject {
	return jsonObject{"application/json": jsonObject{"schema": schema}}
}

func (r *reference) responses(pattern string, doc routeDoc) jsonObject {
	var content jsonObject
	description, plain := doc.response.(string)
	switch m := mediaType.FindStringSubmatch(description); {
	case !plain:
		description, content = "Success.", jsonContent(r.schema(reflect.TypeOf(doc.response), false))
	case m != nil:
		content = jsonObject{m[1]: jsonObject{}}
	default:
		content = jsonObject{"*/*": jsonObject{}}
	}
	failure := jsonContent(r.schema(reflect.TypeFor[admin.Problem](), false))
	if pattern == "GET /readyz" { // the one route whose failure is not a Problem
		content["text/plain"] = jsonObject{}
		failure = content
	}
	all := jsonObject{"200": jsonObject{"description": description, "content": content}, "default": jsonObject{"$ref": "#/components/responses/Problem"}}
	causes, status := map[string]string{}, ""
	for clause := range strings.SplitSeq(doc.errors, "; ") {
		if m := errorStatus.FindStringSubmatch(clause); m != nil {
			status, clause = m[1], m[2]
		}
		if status != "" {
			causes[status] = strings.TrimPrefix(causes[status]+"; "+clause, "; ")
			all[status] = jsonObject{"description": withoutLinks(causes[status]), "content": failure}
		}
	}
	return all
}

func (r *reference) operation(to route, doc routeDoc) jsonObject {
	method, path, _ := strings.Cut(to.pattern, " ")
	id := strings.ToLower(method)
	for _, word := range wordOfPath.FindAllString(strings.TrimPrefix(path, "/api/v1"), -1) {
		id += capitalized(word)
	}
	op := jsonObject{"operationId": id, "description": withoutLinks(doc.summary), "x-role": to.role.String(), "x-acls": to.needs.text(), "responses": r.responses(to.pattern, doc)}
	if to.role == httpauth.Open {
		op["security"] = []any{}
	}
	var parameters []any
	for _, m := range pathWildcard.FindAllStringSubmatch(path, -1) {
		parameters = append(parameters, jsonObject{"name": m[1], "in": "path", "required": true, "schema": jsonObject{"type": "string"}})
	}
	for _, p := range doc.parameters() {
		parameters = append(parameters, jsonObject{"name": p.name, "in": "query", "description": withoutLinks(p.meaning), "schema": jsonObject{"type": "string"}})
	}
	if to.role != httpauth.Open && path != backupPath && !strings.HasPrefix(path, "/debug/") && !strings.Contains(doc.query, "`node`:") {
		parameters = append(parameters, jsonObject{"$ref": "#/components/parameters/node"})
	}
	if parameters != nil {
		op["parameters"] = parameters
	}
	if doc.request != nil {
		op["requestBody"] = jsonObject{"required": true, "content": jsonContent(r.schema(reflect.TypeOf(doc.request), true))}
	}
	return op
}

// openAPI is openapi.json. It is called once every object type is registered.
func (r *reference) openAPI(table []route) string {
	paths := map[string]jsonObject{}
	for _, to := range table {
		method, path, _ := strings.Cut(to.pattern, " ")
		path = pathWildcard.ReplaceAllString(strings.TrimSuffix(path, "{$}"), "{$1}")
		if paths[path] == nil {
			paths[path] = jsonObject{}
		}
		paths[path][strings.ToLower(method)] = r.operation(to, routeDocs[to.pattern])
	}
	schemas := jsonObject{"RunState": jsonObject{"type": "string", "enum": apiStates}}
	for _, t := range r.objects {
		schemas[r.names[t]] = r.objectSchema(t)
	}
	text, err := json.MarshalIndent(jsonObject{
		"openapi": "3.1.0",
		"info": jsonObject{
			"title": "sluice admin API", "version": "1",
			"description": "`x-role` is the least role that an operation needs: open, reader or admin. `x-acls` says which ACLs it needs. " +
				"Requests refuse unknown fields, and omitted ones are zero. Responses may gain fields.",
		},
		"servers":  []any{jsonObject{"url": "/"}},
		"security": []any{jsonObject{}, jsonObject{"basic": []any{}}, jsonObject{"bearer": []any{}}, jsonObject{"certificate": []any{}}},
		"paths":    paths,
		"components": jsonObject{
			"schemas": schemas,
			"parameters": jsonObject{"node": jsonObject{
				"name": "node", "in": "query", "description": "the name or id of another node of the cluster, which then answers", "schema": jsonObject{"type": "string"},
			}},
			"responses": jsonObject{"Problem": jsonObject{"description": "An error.", "content": jsonContent(r.schema(reflect.TypeFor[admin.Problem](), false))}},
			"securitySchemes": jsonObject{
				"basic": jsonObject{"type": "http", "scheme": "basic"}, "bearer": jsonObject{"type": "http", "scheme": "bearer"},
				"certificate": jsonObject{"type": "mutualTLS"},
			},
		},
	}, "", " ")
	if err != nil {
		r.t.Fatal(err)
	}
	return string(text) + "\n"
}

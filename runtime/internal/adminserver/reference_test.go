package adminserver

import (
	"cmp"
	"encoding"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/internal/health"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/topologies"
)

// The JSON forms of the types that marshal themselves.
type (
	fault struct {
		Code      string    `json:"code"`
		Severity  string    `json:"severity"`
		Agent     string    `json:"agent,omitempty"`
		File      string    `json:"file,omitempty"`
		Line      int       `json:"line,omitempty"`
		Column    int       `json:"column,omitempty"`
		EndColumn int       `json:"endColumn,omitempty"`
		Message   string    `json:"message"`
		Hint      string    `json:"hint,omitempty"`
		Flume     string    `json:"flume,omitempty"`
		Related   []related `json:"related,omitempty"`
	}
	related struct {
		File   string `json:"file,omitempty"`
		Line   int    `json:"line,omitempty"`
		Column int    `json:"column,omitempty"`
		Text   string `json:"text"`
	}
	plan struct {
		Start   int                 `json:"start"`
		Restart int                 `json:"restart"`
		Adjust  int                 `json:"adjust"`
		Stop    int                 `json:"stop"`
		Keep    int                 `json:"keep"`
		Changes []topologies.Change `json:"changes"`
		Edits   []topologies.Edit   `json:"edits,omitempty"`
	}
	// These are here only for names of their own.
	agentStatus agent.Status
	nodeProblem health.Problem
)

var standIns = map[reflect.Type]reflect.Type{
	reflect.TypeFor[topologies.Fault](): reflect.TypeFor[fault](),
	reflect.TypeFor[topologies.Plan]():  reflect.TypeFor[plan](),
	reflect.TypeFor[agent.Status]():     reflect.TypeFor[agentStatus](),
	reflect.TypeFor[health.Problem]():   reflect.TypeFor[nodeProblem](),
	reflect.TypeFor[deploy.File]():      reflect.TypeFor[file](),
}

type file deploy.File // without its MarshalJSON

func TestTheStandInsHaveTheFieldsThatAreSent(t *testing.T) {
	at := topologies.Pos{File: "f", Line: 1, Column: 2}
	for _, c := range []struct{ sent, standIn any }{
		{topologies.Fault{Code: "c", Agent: "a", Pos: at, End: 3, Hint: "h", Flume: "f", Related: []topologies.Related{{Pos: at}}}, new(fault)},
		{topologies.Plan{}, new(plan)},
	} {
		sent, _ := json.Marshal(c.sent)
		err := json.Unmarshal(sent, c.standIn)
		if again, _ := json.Marshal(c.standIn); err != nil || string(again) != string(sent) {
			t.Errorf("sent %s, documented %s (%v)", sent, again, err)
		}
	}
}

// reference writes the page, and collects the object types that it mentions.
type reference struct {
	strings.Builder
	t        *testing.T
	meanings map[string]string
	used     map[string]bool
	objects  []reflect.Type
	byName   map[string]reflect.Type
	names    map[reflect.Type]string
	requests map[reflect.Type]bool
}

func (r *reference) printf(format string, args ...any) { _, _ = fmt.Fprintf(r, format, args...) }

func (r *reference) typeName(t reflect.Type, request bool) string {
	switch t = cmp.Or(standIns[t], t); {
	case t == reflect.TypeFor[time.Time]():
		return "time"
	case t == reflect.TypeFor[agent.State]():
		return "state"
	case isAnyJSON(t):
		return "any"
	case isBytes(t):
		return "base64 string"
	case t.Kind() == reflect.String, t.Implements(reflect.TypeFor[encoding.TextMarshaler]()):
		return "string"
	case t.Implements(reflect.TypeFor[json.Marshaler]()):
		r.t.Errorf("%s marshals itself: give it a stand-in", t)
	}
	switch t.Kind() {
	case reflect.Pointer:
		return r.typeName(t.Elem(), request)
	case reflect.Slice, reflect.Array:
		return "array of " + r.typeName(t.Elem(), request)
	case reflect.Map:
		return "map of " + r.typeName(t.Elem(), request)
	case reflect.Bool:
		return "boolean"
	case reflect.Struct:
		return r.object(t, request)
	}
	return "number"
}

func (r *reference) object(t reflect.Type, request bool) string {
	if t.NumField() == 0 {
		return "`{}`"
	}
	name := r.register(t)
	r.requests[t] = r.requests[t] || request
	return fmt.Sprintf("[%s](#%s)", name, strings.ToLower(name))
}

func (r *reference) route(to route, doc routeDoc) {
	r.printf("\n### %s\n\n%s\n\n- Role: %s\n- ACLs: %s\n", to.pattern, doc.summary, to.role, to.needs.text())
	if doc.query != "" {
		r.printf("- Query: %s\n", doc.query)
	}
	if doc.request != nil {
		r.printf("- Request: %s\n", r.typeName(reflect.TypeOf(doc.request), true))
	}
	response, plain := doc.response.(string)
	if !plain {
		response = r.typeName(reflect.TypeOf(doc.response), false)
	}
	r.printf("- Response: %s\n", response)
	if doc.errors != "" {
		r.printf("- Errors: %s\n", doc.errors)
	}
}

func (r *reference) fields(t reflect.Type) {
	for f := range t.Fields() {
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		switch {
		case name == "-" || !f.IsExported() && !f.Anonymous:
			continue
		case f.Anonymous && name == "":
			r.printf("| all fields of %s | | |\n", r.typeName(f.Type, r.requests[t]))
			continue
		}
		name = cmp.Or(name, f.Name)
		key := r.names[t] + "." + name
		r.used[key] = true
		if r.requests[t] && r.meanings[key] == "" {
			r.t.Errorf("the request field %s has no meaning in testdata/fields.txt", key)
		}
		optional := map[bool]string{true: "?"}[strings.Contains(options, "omit")]
		kind := r.typeName(f.Type, r.requests[t])
		if isQuoted(f) {
			kind += " in a string"
		}
		r.printf("| `%s`%s | %s | %s |\n", name, optional, kind, r.meanings[key])
	}
}

// idleServer has routes and no node: a request that gets past decoding panics.
func idleServer() *Server {
	return NewFor(struct{ FakeNode }{}, Options{Log: slog.New(slog.DiscardHandler)})
}

func testdata(t *testing.T, name string) string {
	text, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestTheHTTPReferenceIsCurrent(t *testing.T) {
	r := &reference{t: t, meanings: map[string]string{}, used: map[string]bool{}, byName: map[string]reflect.Type{}, requests: map[reflect.Type]bool{}}
	r.names = map[reflect.Type]string{}
	for line := range strings.Lines(fieldMeanings(t)) {
		if key, meaning, _ := strings.Cut(strings.TrimSpace(line), " "); key != "#" && key != "" {
			r.meanings[key] = meaning
		}
	}
	r.printf("%s\n## Routes\n", testdata(t, "preface.md"))
	r.object(reflect.TypeFor[admin.Problem](), false)
	table := idleServer().table()
	for _, route := range table {
		doc := routeDocs[route.pattern]
		if doc.summary == "" || doc.response == nil || strings.HasPrefix(route.pattern, "POST") != (doc.request != nil) {
			t.Fatalf("%s needs a description in reference_routes_test.go: summary, response, and for a POST the request", route.pattern)
		}
		r.route(route, doc)
	}
	if len(routeDocs) != len(table) {
		t.Errorf("%d routes are described and %d registered", len(routeDocs), len(table))
	}
	r.printf("\n## Objects\n\nA field marked ? is left out when empty. An empty array may be `null`. A time is an RFC 3339 string. A state is one of\n")
	r.printf("`STARTING`, `RUNNING`, `BACKOFF` (failed, will be retried), `FAILED`, `STOPPING`, `STOPPED` and `DONE` (a source has read everything).\n")
	for i := 0; i < len(r.objects); i++ { // it grows meanwhile
		r.printf("\n### %s\n\n| field | type | meaning |\n|---|---|---|\n", r.names[r.objects[i]])
		r.fields(r.objects[i])
	}
	for key := range r.meanings {
		if !r.used[key] {
			t.Errorf("testdata/fields.txt explains %s, which the API does not have", key)
		}
	}
	checkGenerated(t, "../../../docs/reference/http-api.md", r.String())
	checkGenerated(t, "openapi.json", r.openAPI(table))
	checkGenerated(t, "internal/console/api.d.ts", r.typeScript(table))
}

func checkGenerated(t *testing.T, path, want string) {
	if os.Getenv("SLUICE_ACCEPT") == "1" {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Errorf("%s is out of date (%v); run SLUICE_ACCEPT=1 go test ./runtime/internal/adminserver -run 'Reference|Metric'", path, err)
	}
}

// A value of the wrong JSON type makes the decoder name the Go type that the handler reads.
func TestEachRouteReadsTheRequestThatIsDocumented(t *testing.T) {
	s := idleServer()
	for pattern, doc := range routeDocs {
		path, ok := strings.CutPrefix(pattern, "POST ")
		if !ok {
			continue
		}
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "http://localhost"+path, strings.NewReader("true"))
		r.Header.Set("Content-Type", "application/json")
		s.Handler().ServeHTTP(w, r)
		if want := fmt.Sprintf(`of type %T"`, doc.request); w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), want) {
			t.Errorf("%s: got %d %s, want 400 with %s", pattern, w.Code, w.Body, want)
		}
	}
}

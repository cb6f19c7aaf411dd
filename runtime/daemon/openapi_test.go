package daemon_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/runtime/config"
)

// openAPIClient calls a node, and holds each exchange against the node's OpenAPI file.
type openAPIClient struct {
	t        *testing.T
	addr     string
	paths    map[string]map[string]openAPIOperation
	compiler *jsonschema.Compiler
}

type openAPIOperation struct {
	Role       string `json:"x-role"`
	Parameters []struct{ Name string }
	Responses  map[string]struct {
		Content map[string]struct{ Schema any }
	}
}

// openAPIUsers are the logins by role.
var openAPIUsers = map[string]string{"open": "", "reader": "bob:right@", "admin": "alice:right@"}

func newOpenAPIClient(t *testing.T, addr string) *openAPIClient {
	c := &openAPIClient{t: t, addr: addr, compiler: jsonschema.NewCompiler()}
	_, served := c.send("reader", "GET", "/api/v1/openapi.json", "")
	if committed, err := os.ReadFile("../internal/adminserver/openapi.json"); err != nil || !bytes.Equal(served, committed) {
		t.Fatalf("the node does not serve the committed file (%v): %.200s", err, served)
	}
	var typed struct {
		Paths map[string]map[string]openAPIOperation
	}
	var whole map[string]any
	if err := errors.Join(json.Unmarshal(served, &typed), json.Unmarshal(served, &whole)); err != nil {
		t.Fatal(err)
	}
	// The file allows for fields of later releases. This one must send none that it lacks.
	for _, schema := range whole["components"].(map[string]any)["schemas"].(map[string]any) {
		schema.(map[string]any)["additionalProperties"] = false
	}
	c.paths = typed.Paths
	c.compiler.AssertFormat()
	if err := c.compiler.AddResource("urn:openapi", whole); err != nil {
		t.Fatal(err)
	}
	return c
}

func (c *openAPIClient) send(role, method, target, body string) (*http.Response, []byte) {
	c.t.Helper()
	r, err := http.NewRequestWithContext(c.t.Context(), method, "http://"+openAPIUsers[role]+c.addr+target, strings.NewReader(body))
	if err != nil {
		c.t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/json")
	res, err := http.DefaultClient.Do(r)
	if err != nil {
		c.t.Fatal(err)
	}
	answer, err := io.ReadAll(res.Body)
	if err := errors.Join(err, res.Body.Close()); err != nil {
		c.t.Fatal(err)
	}
	return res, answer
}

// validate checks a JSON text against the schema of the request or response at pointer.
func (c *openAPIClient) validate(pointer string, text []byte) error {
	schema, err := c.compiler.Compile("urn:openapi#" + pointer + "/content/application~1json/schema")
	if err != nil {
		return err
	}
	value, err := jsonschema.UnmarshalJSON(bytes.NewReader(text))
	if err != nil {
		return err
	}
	return schema.Validate(value)
}

// call is a POST if there is a body. It wants the status, and an exchange that the file describes.
func (c *openAPIClient) call(role, target, body string, status int) []byte {
	c.t.Helper()
	method := map[bool]string{true: "get", false: "post"}[body == ""]
	path, query, _ := strings.Cut(target, "?")
	op, pointer := c.paths[path][method], "/paths/"+strings.ReplaceAll(path, "/", "~1")+"/"+method
	res, answer := c.send(role, strings.ToUpper(method), target, body)
	if res.StatusCode != status {
		c.t.Errorf("%s %s as %s: got %d, want %d: %.300s", method, target, role, res.StatusCode, status, answer)
		return answer
	}
	parameters, err := url.ParseQuery(query)
	errs := []error{err}
	for name := range parameters {
		if !slices.Contains(op.Parameters, struct{ Name string }{name}) {
			errs = append(errs, fmt.Errorf("the parameter %s is not described", name))
		}
	}
	if body != "" && status == http.StatusOK {
		errs = append(errs, c.validate(pointer+"/requestBody", []byte(body)))
	}
	switch response, listed := op.Responses[strconv.Itoa(status)]; {
	case !listed:
		errs = append(errs, c.validate("/components/responses/Problem", answer))
	case response.Content["application/json"].Schema != nil:
		errs = append(errs, c.validate(pointer+"/responses/"+strconv.Itoa(status), answer))
	}
	if err := errors.Join(errs...); err != nil {
		c.t.Errorf("%s %s: %v\n%.1000s", method, target, err, answer)
	}
	return answer
}

// id is the field of that name in the answer to a POST.
func (c *openAPIClient) id(path, body string) string {
	c.t.Helper()
	var answer struct{ ID string }
	if err := json.Unmarshal(c.call("admin", path, body, http.StatusOK), &answer); err != nil {
		c.t.Fatal(err)
	}
	return answer.ID
}

// openAPIAgent has a source that makes dead letters.
const openAPIAgent = `a.sources = good bad
a.channels = c
a.sinks = k
a.channels.c.type = memory
a.sources.good.type = seq
a.sources.good.totalEvents = 5
a.sources.good.channels = c
a.sources.bad.type = seq
a.sources.bad.totalEvents = 2
a.sources.bad.channels = c
a.sources.bad.interceptors = i
a.sources.bad.interceptors.i.type = json
a.sinks.k.type = null
a.sinks.k.channel = c
`

func startOpenAPINode(t *testing.T) (*openAPIClient, string) {
	o := options(t)
	o.Config.HTTP, o.Config.Kafka.Listen, o.Config.Kafka.OffsetsPartitions = "127.0.0.1:0", "127.0.0.1:0", 1
	o.Config.HTTPAccess = config.HTTPAccess{Readers: []string{"User:bob"}, TrustOwner: new(false)}
	o.Config.Kafka.Configs = map[string]string{
		"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:alice;User:ANONYMOUS", "sasl.enabled.mechanisms": "PLAIN",
		"listener.name.http.plain.sasl.jaas.config": `org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="right" user_bob="right";`,
	}
	status := start(t, o).Status()
	return newOpenAPIClient(t, status.Addresses["http"]), status.Kafka.Address
}

// populate gives the node something of every kind, and returns the queries of the GET routes that need one.
func (c *openAPIClient) populate(kafka string) map[string]string {
	definition, err := json.Marshal(inline("a.conf", openAPIAgent))
	if err != nil {
		c.t.Fatal(err)
	}
	allowBob := func(kind, name string) string {
		return fmt.Sprintf(`{"principal": "User:bob", "host": "*", "type": %q, "name": %q, "pattern": "LITERAL", "operation": "ALL", "permission": "ALLOW"}`, kind, name)
	}
	for _, post := range [][2]string{
		{"topic/create", `{"topic": "orders", "partitions": 1, "configs": {"retention.ms": "3600000"}}`},
		{"record/produce", `{"topic": "orders", "key": {"text": "k"}, "value": {"base64": "/w=="}, "headers": [{"key": "h"}]}`},
		{"acl/create", allowBob("TOPIC", "orders")}, {"acl/create", allowBob("GROUP", "billing")}, {"acl/create", allowBob("CLUSTER", "kafka-cluster")},
		{"login", `{"user": "bob", "password": "right"}`},
		{"plan", string(definition)}, {"deploy", string(definition)}, {"cluster/balance", "{}"},
		{"cluster/balance/plan", "{}"}, {"cluster/balance/start", "{}"}, {"cluster/balance/cancel", "{}"},
	} {
		c.call("admin", "/api/v1/"+post[0], post[1], http.StatusOK)
	}
	client := newKafkaClient(c.t, kgo.SeedBrokers(kafka))
	defer client.Close()
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 0, -1)
	if err := kadm.NewClient(client).CommitAllOffsets(c.t.Context(), "billing", offsets); err != nil {
		c.t.Fatal(err)
	}
	const queue = "queue=a/bad.source"
	var page struct{ Letters []struct{ ID string } }
	until(c.t, "there is a dead letter", func() bool {
		_, answer := c.send("admin", "GET", "/api/v1/dlq/letters?"+queue, "")
		return json.Unmarshal(answer, &page) == nil && len(page.Letters) > 0
	})
	const sink = "topology=t&path=agent/a/sink/k"
	until(c.t, "the cached overview has the sink", func() bool {
		r, _ := c.send("admin", "GET", "/api/v1/component?"+sink, "")
		return r.StatusCode == http.StatusOK
	})
	return map[string]string{
		"/api/v1/dlq/letters": queue, "/api/v1/dlq/letter": queue + "&id=" + page.Letters[0].ID,
		"/api/v1/dlq/job": "id=" + c.id("/api/v1/dlq/purge", `{"queue": "a/bad.source", "all": true, "dryRun": true}`),
		"/readyz":         "verbose", "/api/v1/topology/history": "name=t", "/api/v1/topology/definition": "name=t", "/api/v1/actor": "path=agent/a/sink/k",
		"/api/v1/acl/check": "principal=User:bob&host=127.0.0.1&operation=READ&type=TOPIC&name=orders",
		"/api/v1/topic":     "topic=orders", "/api/v1/topic/configs": "topic=orders", "/api/v1/records": "topic=orders", "/api/v1/records/export": "topic=orders",
		"/api/v1/record": "topic=orders&partition=0&offset=0", "/api/v1/record/download": "topic=orders&partition=0&offset=0",
		"/api/v1/group": "name=billing", "/api/v1/group/lag": "name=billing", "/api/v1/group/reset/preview": "name=billing&to=latest",
		"/api/v1/component": sink, "/api/v1/component/details": "path=agent/a/sink/k", "/api/v1/history": "of=topic:orders",
		"/api/v1/component/files": "path=agent/a/source/good", "/api/v1/link": "name=none", "/api/v1/schema": "subject=orders-value",
		"/api/v1/tap/events":  "wait=0s&id=" + c.id("/api/v1/tap/open", `{"component": "k"}`),
		"/api/v1/table/merge": "agent=a&sink=k&id=" + c.id("/api/v1/table/merge", `{"agent": "a", "sink": "k", "column": "amount"}`),
	}
}

func TestOpenAPIDescribesWhatARunningNodeDoes(t *testing.T) {
	c, kafka := startOpenAPINode(t)
	queries := c.populate(kafka)
	for _, path := range slices.Sorted(maps.Keys(c.paths)) {
		for method, op := range c.paths[path] {
			target, body := path+"?"+queries[path], ""
			if method == "post" {
				target, body = path, "true" // never a valid request
			}
			if op.Role != "open" {
				c.call("open", target, body, http.StatusUnauthorized)
			}
			if op.Role == "admin" {
				c.call("reader", target, body, http.StatusForbidden)
			}
			switch {
			case method == "post":
				c.call(op.Role, target, body, http.StatusBadRequest)
			case path == "/api/v1/backup" || strings.HasPrefix(path, "/debug/pprof/"): // need the socket, or seconds
			case path == "/api/v1/link" || path == "/api/v1/schema" || path == "/api/v1/tier": // this node has none
				c.call(op.Role, target, "", http.StatusNotFound)
			default:
				c.call(op.Role, target, "", http.StatusOK) // a new route may need a query in populate
			}
		}
	}
	c.call("admin", "/api/v1/deploy", `{"files": [{"name": "b.conf", "text": "b.sinks = k\nb.sinks.k.type = nul"}]}`, http.StatusUnprocessableEntity)
	c.call("admin", "/api/v1/undeploy", `{"name": "unknown"}`, http.StatusNotFound)
	c.call("admin", "/api/v1/actor/kill", `{"name": "agent/a"}`, http.StatusForbidden)
	c.call("admin", "/api/v1/undeploy", `{"name": "t"}`, http.StatusOK)

	for _, wrong := range []string{`{"error": 1}`, `{}`, `{"error": "", "unknown": 1}`} {
		if c.validate("/components/responses/Problem", []byte(wrong)) == nil {
			t.Errorf("%s passes for a Problem", wrong)
		}
	}
}

package testfile

import (
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/sluicehq/sluice/topologies/kinds"
)

// The limits of a behaviour test.
const (
	endpointsMax = 100  // items of given, and of expect
	eventsMax    = 1000 // in one item
	patternMax   = 4096 // bytes
)

func (r *reader) behaviourTest(t *Test, o *object) {
	for _, key := range []string{"faults", "seed"} {
		if o.has(key) && !o.has("load") {
			r.fail(o.at(key), `replace "given" with "load", or move it to a test that has one`, "%q needs generated load", key)
		}
	}
	if isEmptyList(o.get("given")) {
		r.fail(o.get("given"), "add a source with its events", "the test sends nothing")
	}
	for _, n := range r.list(o.get("given"), "inputs", endpointsMax) {
		t.Given = append(t.Given, r.input(n))
	}
	if !o.has("expect") || isEmptyList(o.get("expect")) {
		r.assertsNothing(o, "[{sink: k1, events: [hello]}]")
	}
	if o.has("load") { // reported; expect may be meant for either
		return
	}
	lines := map[Endpoint]int{}
	for _, n := range r.list(o.get("expect"), "expectations", endpointsMax) {
		out := r.output(n)
		for _, at := range out.Places() {
			if first, twice := lines[at]; twice && at.Name != "" {
				r.fail(n, "list all of its events in one place", "%s is already expected in line %d", at, first)
			}
			lines[at] = n.Line
		}
		t.Expect = append(t.Expect, out)
	}
}

func (r *reader) input(n *yaml.Node) Input {
	o := r.object(n, `an item of "given"`, "source", "topic", "events", "schema", "keySchema")
	if o == nil {
		return Input{}
	}
	in := Input{Pos: r.pos(n), To: r.entry(o, "the item")}
	events := r.require(o, "the item", "events", "[hello]")
	if isEmptyList(events) {
		r.fail(events, "add an event, or remove the item", "there are no events to send")
	}
	subjects := r.subjects(o)
	for _, item := range r.list(events, "events", eventsMax) {
		e := r.event(item, in.To)
		e.Subjects = subjects
		in.Events = append(in.Events, e)
	}
	return in
}

func (r *reader) subjects(o *object) Subjects {
	declared := func(key string) string {
		subject, ok := r.text(o.get(key), key)
		if ok && r.topology != nil {
			if _, found := r.topology.Schema(subject); !found {
				r.fail(o.get(key), `declare it under "schemas" in the topology`, "the topology has no schema %s", quoted(subject))
			}
		}
		return subject
	}
	return Subjects{declared("schema"), declared("keySchema")}
}

func (r *reader) event(n *yaml.Node, to Endpoint) Event {
	e := Event{Pos: r.pos(n)}
	if n.Kind != yaml.MappingNode {
		e.Body, _ = r.text(n, "an event")
		return e
	}
	o := r.object(n, "an event", "body", "headers", "key")
	if o == nil {
		return e
	}
	e.Body, _ = r.text(r.require(o, "the event", "body", "hello"), "body")
	e.Headers = r.texts(o.get("headers"), "headers")
	if key, ok := r.text(o.get("key"), "key"); ok {
		if e.Key = &key; to.Kind == Source && r.kindOf(to) != "kafka" {
			r.fail(o.at("key"), "only a Kafka record has one; a Kafka sink takes it from headers: {key: …}", "an event for %s cannot have a key", to)
		}
	}
	return e
}

// kindOf is the type of the source or sink at e, and "" for any other endpoint.
func (r *reader) kindOf(e Endpoint) string {
	if r.topology != nil {
		for _, c := range components(r.topology, kinds.Category(e.Kind)) {
			if c.endpoint() == e {
				return c.Kind.Name
			}
		}
	}
	return ""
}

func (r *reader) output(n *yaml.Node) Output {
	o := r.object(n, `an item of "expect"`, "sink", "topic", "deadLetters", "events", "order")
	if o == nil {
		return Output{}
	}
	out := Output{Pos: r.pos(n)}
	order := r.choice(o.get("order"), "order", "exact", "any")
	switch r.oneOf(o, "the item", "sink", "topic", "deadLetters") {
	case "sink":
		if sinks := r.sinks(o.get("sink")); len(sinks) > 0 {
			out.At, out.Or = sinks[0], sinks[1:]
		}
		if len(out.Or) > 0 && order == "exact" {
			r.fail(o.get("order"), "remove it", "events at several sinks have no order")
		}
	case "topic":
		out.At = r.topic(o.get("topic"), true)
	case "deadLetters":
		out.At = r.deadLetters(o.get("deadLetters"))
	default:
		r.fail(n, `add "sink", "topic" or "deadLetters"`, "the item does not say where its events arrive")
	}
	out.AnyOrder = order == "any" || len(out.Or) > 0
	if !o.has("events") {
		r.fail(n, "list the events that must arrive, or write events: [] for none", "the item asserts nothing")
	}
	kind := r.kindOf(out.At)
	for _, item := range r.list(o.get("events"), "events", eventsMax) {
		out.Events = append(out.Events, r.expected(item, out.At, kind))
	}
	return out
}

func (r *reader) sinks(n *yaml.Node) []Endpoint {
	if isEmptyList(n) {
		r.fail(n, "name a sink", "the list of sinks is empty")
	}
	var out []Endpoint
	for _, item := range r.list(n, "sinks", endpointsMax) {
		if c, ok := r.component(item, kinds.Sink); ok {
			out = append(out, c.endpoint())
		}
	}
	return out
}

// expected reads one event that must arrive at an endpoint whose component has the type kind.
func (r *reader) expected(n *yaml.Node, at Endpoint, kind string) Expected {
	e := Expected{Pos: r.pos(n)}
	if n.Kind != yaml.MappingNode {
		e.Body = r.matcher(n, "an event")
		return e
	}
	o := r.object(n, "an expected event", "body", "headers", "path", "topic", "key", "code", "reason")
	if o == nil {
		return e
	}
	field := func(key string, applies bool, hint string) *Text {
		if o.get(key) != nil && !applies && at.Name != "" {
			r.fail(o.at(key), hint, "events at %s have no %s", at, key)
		}
		return r.matcher(o.get(key), key)
	}
	record := at.Kind == Topic || kind == "kafka"
	e.Body = r.matcher(o.get("body"), "body")
	sink, _ := kinds.Lookup(kinds.Sink, kind)
	e.Path = field("path", sink.Has(kinds.HasPath), "only file_roll, hdfs and http sinks have one")
	e.Topic = field("topic", record, "only Kafka records have one; a header is headers: {topic: …}")
	e.Key = field("key", record, "only Kafka records have one; a header is headers: {key: …}")
	e.Code = field("code", at.Kind == DeadLetters, `only "deadLetters" have one`)
	e.Reason = field("reason", at.Kind == DeadLetters, `only "deadLetters" have one`)
	if e.Path != nil && e.Path.Pattern == nil {
		e.Path.Pattern = glob(e.Path.Value)
	}
	r.expectedHeaders(&e, r.object(o.get("headers"), "headers"))
	return e
}

func (r *reader) expectedHeaders(e *Expected, o *object) {
	if o == nil {
		return
	}
	e.Headers = map[string]Text{}
	for _, name := range o.order {
		n, what := o.get(name), "header "+quoted(name)
		if n.Kind != yaml.MappingNode {
			value, _ := r.text(n, what)
			e.Headers[name] = Text{Value: value}
			continue
		}
		rule := r.object(n, what, "regex", "absent")
		if rule == nil {
			continue
		}
		switch r.oneOf(rule, what, "regex", "absent") {
		case "absent":
			if r.boolean(rule.get("absent"), "absent") {
				e.Absent = append(e.Absent, name)
			} else {
				e.Headers[name] = Text{".*", regexp.MustCompile("")}
			}
		case "regex":
			if text := r.regex(rule.get("regex")); text != nil {
				e.Headers[name] = *text
			}
		default:
			r.fail(n, "write a value, {regex: …} or {absent: true}", "%s asserts nothing", what)
		}
	}
}

// matcher reads text, or {regex: text}.
func (r *reader) matcher(n *yaml.Node, what string) *Text {
	if n != nil && n.Kind == yaml.MappingNode && len(n.Content) == 2 && n.Content[0].Kind == yaml.ScalarNode && n.Content[0].Style == 0 {
		if o := r.object(n, what, "regex"); o != nil {
			return r.regex(o.get("regex"))
		}
		return nil
	}
	if value, ok := r.text(n, what); ok {
		return &Text{Value: value}
	}
	return nil
}

func (r *reader) regex(n *yaml.Node) *Text {
	source, ok := r.text(n, "regex")
	if !ok {
		return nil
	}
	if len(source) > patternMax {
		r.fail(n, "shorten it", "the regular expression has more than %d bytes", patternMax)
		return nil
	}
	pattern, err := regexp.Compile(source)
	if err != nil {
		r.fail(n, "the syntax is Go's (RE2), without lookaround or backreferences", "%.200s", err.Error())
		return nil
	}
	return &Text{source, pattern}
}

// glob compiles a pattern for a path: * and ? do not match a slash, and ** does. A pattern
// that starts with neither a slash nor a scheme matches the end of a path.
func glob(pattern string) *regexp.Regexp {
	start := `(?:^|/)`
	switch {
	case strings.Contains(pattern, "://"):
		start = `^`
	case strings.HasPrefix(pattern, "/"):
		start = `^(?:[a-zA-Z][a-zA-Z0-9+.-]*://[^/]*)?`
	}
	wild := strings.NewReplacer(`/\*\*/`, `/(?:.*/)?`, `\*\*`, `.*`, `\*`, `[^/]*`, `\?`, `[^/]`)
	return regexp.MustCompile(`(?s)` + start + wild.Replace(regexp.QuoteMeta(strings.ToValidUTF8(pattern, "?"))) + `$`)
}

package scaffold

import (
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/standin"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// clues are what a topology's settings reveal about the events that it expects. They are
// guesses: predict checks each event that is made from them.
type clues struct {
	patterns []string // that a body may have to match
	words    []string // that a body may have to contain
	fields   map[string]any
	json     bool
	headers  map[string]string
}

// cluesMax bounds the patterns and the words that are tried.
const cluesMax = 8

// candidates are templates of events to send to from, the plainest first.
func (g graph) candidates(from entry) []standin.Event {
	c := clues{fields: map[string]any{}, headers: map[string]string{}}
	for i := range g.Original.Agents {
		a := &g.Original.Agents[i]
		for _, each := range slices.Concat(a.Sources, a.Sinks) {
			// Of the entry's own agent, other sources are not on the route.
			if from.source == nil || each.Kind.Category == kinds.Sink || a.Name != from.source.Agent || each.Name == from.source.Name {
				c.read(component{a, each})
			}
		}
	}
	// Only headers that the source can carry, and that it does not set by itself.
	maps.DeleteFunc(c.headers, func(name, value string) bool {
		if from.source == nil {
			return true
		}
		_, own := withSourceHeaders(g.reader(from.source), nil)[name]
		return own && (name == "timestamp" || value == anyValue) ||
			from.source.Check(standin.Event{Body: marker, Headers: map[string]string{name: value}}) != nil
	})
	var out []standin.Event
	for _, body := range c.bodies() {
		out = append(out, standin.Event{Body: body, Headers: c.headers})
	}
	return out
}

// anyValue is for a header or field that only has to be there.
const anyValue = "test"

var (
	headerEscape = regexp.MustCompile(`%\{([\w.-]+)\}`)
	timeEscape   = regexp.MustCompile(`%[a-zA-Z]`)
	// condition matches json.a.b > 1, headers["a"] == "b" and body contains "c"; or just the operand.
	condition = regexp.MustCompile(`\b(json|headers|body)\b((?:\??\.\w+|\[(?:\d+|"[^"]*")\])*)` +
		`(?:\s*(==|>=|<=|>|<|in|contains|startsWith|endsWith|matches)\s*\[?\s*("[^"]*"|'[^']*'|-?\d+(?:\.\d+)?|true|false))?`)
	pathStep = regexp.MustCompile(`\[\d+\]|[^.?\[\]"]+`)
)

func (c *clues) read(each component) {
	want := func(header, value string) {
		if have, ok := c.headers[header]; !ok || have == anyValue {
			c.headers[header] = value
		}
	}
	for _, name := range []string{"hdfs.path", "hdfs.filePrefix", "kafka.topic", "indexName"} {
		for _, m := range headerEscape.FindAllStringSubmatch(each.setting(name), -1) {
			want(m[1], anyValue)
		}
		if timeEscape.MatchString(each.setting(name)) && !strings.EqualFold(each.setting("hdfs.useLocalTimeStamp"), "true") {
			want("timestamp", "{{millis}}")
		}
	}
	for _, p := range each.parts(kinds.Handler) {
		for name := range strings.FieldsSeq(strings.ReplaceAll(p.Values["mandatoryParameters"].Text, ",", " ")) {
			want(name, anyValue)
		}
	}
	c.readSerializer(each)
	mapped := map[string]string{} // by header, the first value that a selector maps
	for _, p := range each.parts(kinds.Selector) {
		for _, name := range slices.Sorted(maps.Keys(p.Values)) {
			if value, ok := strings.CutPrefix(name, "mapping."); ok {
				mapped[selectorHeader(p)], c.words = value, append(c.words, value)
				want(selectorHeader(p), value)
				break
			}
		}
	}
	for _, p := range each.parts(kinds.Interceptor) {
		c.readInterceptor(p, mapped)
	}
}

func (c *clues) readInterceptor(p topologies.Part, mapped map[string]string) {
	text := func(name string) string { return strings.TrimSpace(p.Values[name].Text) }
	switch p.Kind.Name {
	case "regex_filter", "regex_extractor":
		if !strings.EqualFold(text("excludeEvents"), "true") {
			c.patterns = append(c.patterns, text("regex"))
		}
	case "redact":
		c.json = c.json || text("fields") != ""
	case "json":
		c.json = true
		if format := text("time.format"); format == "millis" {
			c.set(text("time.field"), "{{millis}}")
		} else if format == "" || format == "auto" || format == "iso8601" {
			c.set(text("time.field"), "{{time}}")
		}
		for _, name := range slices.Sorted(maps.Keys(p.Values)) {
			if header, ok := strings.CutPrefix(name, "headers."); ok && mapped[header] != "" {
				c.set(text(name), mapped[header])
			} else if ok {
				c.set(text(name), anyValue)
			}
		}
	case "expr":
		c.readExpression(text("filter"))
		for _, name := range slices.Sorted(maps.Keys(p.Values)) {
			if name == "body" || strings.HasPrefix(name, "headers.") {
				c.readExpression(text(name))
			}
		}
	}
}

// readExpression takes from each comparison a value that makes it true.
func (c *clues) readExpression(expression string) {
	for _, m := range condition.FindAllStringSubmatch(expression, -1) {
		subject, path, operator, literal := m[1], m[2], m[3], m[4]
		word := strings.Trim(literal, `"'`)
		var value any = word
		if n, err := strconv.ParseFloat(literal, 64); err == nil {
			value = n + map[string]float64{">": 1, "<": -1}[operator]
		} else if truth, err := strconv.ParseBool(literal); err == nil {
			value = truth
		} else if literal == "" {
			value = anyValue
		}
		switch {
		case subject == "json":
			c.json = true
			c.set(path, value)
		case literal == "":
		case subject == "headers" && path != "":
			c.headers[strings.Trim(path, `.?[]"`)] = word
		case operator == "matches":
			c.patterns = append(c.patterns, word)
		default:
			c.words = append(c.words, word)
		}
	}
}

// set puts value at a path such as items[0].sku, unless a specific value is there.
func (c *clues) set(path string, value any) {
	if steps := pathStep.FindAllString(path, -1); len(steps) > 0 && !strings.HasPrefix(steps[0], "[") {
		put(c.fields, steps, value)
	}
}

func put(into any, steps []string, value any) any {
	switch {
	case len(steps) == 0 && (into == nil || into == anyValue):
		return value
	case len(steps) == 0:
		return into
	case strings.HasPrefix(steps[0], "["):
		if list, ok := into.([]any); ok {
			return []any{put(list[0], steps[1:], value)}
		}
		return []any{put(nil, steps[1:], value)}
	}
	object, ok := into.(map[string]any)
	if !ok {
		object = map[string]any{}
	}
	object[steps[0]] = put(object[steps[0]], steps[1:], value)
	return object
}

func (c *clues) bodies() []string {
	words := c.words[:min(len(c.words), cluesMax)]
	texts := []string{"hello {{id}}"}
	for _, word := range words {
		texts = append(texts, word+" {{id}}", "{{id}} "+word)
	}
	samples := slices.Clone(words)
	for _, pattern := range c.patterns[:min(len(c.patterns), cluesMax)] {
		for _, filler := range append(slices.Clone(words), "", "{{id}}") {
			sample, ok := standin.Sample(pattern, filler)
			switch {
			case !ok:
			case strings.Contains(sample, "{{id}}"):
				texts = append(texts, sample)
			default:
				texts, samples = append(texts, sample+" {{id}}", "{{id}} "+sample), append(samples, sample)
			}
		}
	}
	texts = append(texts, strings.Join(append(samples, "{{id}}"), " "))
	var documents []string
	for _, text := range texts {
		fields := maps.Clone(c.fields)
		fields["note"] = text
		if document, err := json.Marshal(fields); err == nil {
			documents = append(documents, string(document))
		}
	}
	if c.json {
		return append(documents, texts...)
	}
	return append(texts, documents...)
}

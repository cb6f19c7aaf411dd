package redaction

import (
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/internal/recordfield"
	"github.com/sluicehq/sluice/persistence/deadletter"
)

// treatment is what happens to the value of a header.
type treatment int

const (
	searched treatment = iota
	replaced           // whole
	skipped
	ownHeader // skipped, unless another program has put something else there
)

// headerRule is what follows from a header's name.
type headerRule struct {
	treatment treatment
	place     place
	key       bool // of a Kafka record
	alias     bool // the value is the name of the header that has the data
}

// rulesMax bounds the names that are remembered: they come from outside.
const rulesMax = 1000

// ownHeaders hold sluice's own times, positions and ids. A large offset looks like a phone number.
var ownHeaders = []string{
	"timestamp", "topic", "partition", "offset", "byteoffset", "parseError", deadletter.RedriveHeader,
	"otlp.time", "otlp.observed_time", "otlp.trace_id", "otlp.span_id", "otlp.severity_number", "otlp.flags",
}

// routingHeaders are set by sources and interceptors, and sinks tell events or files apart by
// them. They are not the fields of the same names.
var routingHeaders = []string{"key", "id", "host", "file"}

// Copies maps each header that an earlier interceptor fills from the event to the path or
// expression that it is made of, or to "" if that tells nothing.
type Copies map[string]string

// headerRules finds the rule of each header.
type headerRules struct {
	named    []string // in lower case
	excepted []string // in lower case
	fields   *fieldSet
	copies   Copies
	known    map[string]headerRule
}

func (r *headerRules) of(header string) headerRule {
	rule, ok := r.known[header]
	if !ok {
		if len(r.known) == rulesMax {
			clear(r.known)
		}
		rule = r.derive(header)
		r.known[strings.Clone(header)] = rule
	}
	return rule
}

func (r *headerRules) derive(header string) headerRule {
	name, isField := recordfield.Origin(header)
	lower := strings.ToLower(name)
	rule := headerRule{key: isField && name == "key", alias: recordfield.IsAlias(header)}
	if source, ok := r.copies[header]; ok && r.mayCopyHidden(source) {
		rule.place = inCopy
	}
	switch {
	case recordfield.IsMark(header):
		rule.treatment = skipped
	case slices.Contains(r.named, lower):
		rule.treatment = replaced
	case slices.Contains(r.excepted, lower) || isDescription(name):
		rule.treatment = skipped
	case isField && slices.Contains(ownHeaders, name):
		rule.treatment = ownHeader
	case isField && slices.Contains(routingHeaders, name) || strings.HasPrefix(name, "otlp."):
	case r.fields.covers([]byte("."+lower), 1):
		rule.treatment = replaced
	}
	return rule
}

// isDescription reports whether a header says how to read the body or other headers.
func isDescription(name string) bool {
	return name == "otlp.json" || name == "otlp.body" || strings.HasPrefix(name, "flume.avro.schema.") ||
		name == "__value_schema_id" || name == "__key_schema_id"
}

// mayCopyHidden reports whether a path or expression may yield a hidden value.
func (r *headerRules) mayCopyHidden(source string) bool {
	source = strings.ToLower(source)
	mentions := func(name string) bool { return strings.Contains(source, name) }
	for leaf := range r.fields.leaves {
		if mentions(leaf) {
			return true
		}
	}
	return source == "" || mentions("body") || slices.ContainsFunc(r.named, mentions)
}

// isOwnValue reports whether value can be a number, an id or the name of a topic.
func isOwnValue(value []byte) bool {
	return !slices.ContainsFunc(value, func(c byte) bool { return !isWordByte(c) && c != '.' && c != '-' && c != '/' })
}

package otlp

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/persistence/record"
)

// The headers of an event that stand for fields of a log record; docs/pipelines/otlp.md has the table.
const (
	timestampHeader = "timestamp" // Flume's, in ms
	timeHeader      = "otlp.time"
	observedHeader  = "otlp.observed_time"
	severityNumber  = "otlp.severity_number"
	severityText    = "otlp.severity_text"
	traceIDHeader   = "otlp.trace_id"
	spanIDHeader    = "otlp.span_id"
	flagsHeader     = "otlp.flags"
	eventNameHeader = "otlp.event_name"
	droppedHeader   = "otlp.dropped_attributes"
	resourceSchema  = "otlp.resource.schema_url"
	resourceDropped = "otlp.resource.dropped_attributes"
	scopeName       = "otlp.scope.name"
	scopeVersion    = "otlp.scope.version"
	scopeSchema     = "otlp.scope.schema_url"
	scopeDropped    = "otlp.scope.dropped_attributes"
	bodyHeader      = "otlp.body" // bytes or json, unless the body is a string
	jsonHeader      = "otlp.json" // the names of the headers that hold JSON

	resourcePrefix  = "resource."
	scopePrefix     = "scope."
	attributePrefix = "attribute." // for a record's attribute whose name is taken
)

// headerOverhead is about what a header takes besides its name and value.
const headerOverhead = 16

type header struct{ name, value string }

// headers are those of a resource, a scope or a log record.
type headers struct {
	list       []header
	json       []string
	attributes int
	size       int
	err        error
}

func (h *headers) set(name, value string) {
	if value != "" {
		h.add(name, value)
	}
}

func (h *headers) add(name, value string) {
	h.list = append(h.list, header{name, value})
	h.size += len(name) + len(value) + headerOverhead
}

func (h *headers) setNumber(name string, n int64) {
	if n != 0 {
		h.add(name, strconv.FormatInt(n, 10))
	}
}

func (h *headers) setAttributes(prefix string, attributes []keyValue) {
	h.attributes += len(attributes)
	for _, kv := range attributes {
		name := prefix + validUTF8(kv.Key)
		if prefix == "" && isReserved(name) {
			name = attributePrefix + name
		}
		if kv.Value.String != nil {
			h.add(name, *kv.Value.String)
			continue
		}
		text, err := kv.Value.appendPlain(nil, 0)
		h.add(name, string(text))
		h.json, h.err, h.size = append(h.json, name), cmp.Or(h.err, err), h.size+len(name)
	}
}

func isReserved(name string) bool {
	first, _, dotted := strings.Cut(name, ".")
	return name == "" || name == timestampHeader || dotted && slices.Contains([]string{"otlp", "resource", "scope", "attribute"}, first)
}

// Event is a log record as an event.
type Event struct {
	body                 []byte
	resource, scope, own *headers
}

// Size is about how many bytes the event takes in a slab.
func (e *Event) Size() int { return len(e.body) + e.resource.size + e.scope.size + e.own.size }

// AppendTo adds the event to a slab.
func (e *Event) AppendTo(slab *record.Slab) {
	i := slab.Len()
	slab.Append(e.body)
	for _, part := range [...]*headers{e.own, e.resource, e.scope} {
		for _, h := range part.list {
			slab.SetHeader(i, h.name, []byte(h.value))
		}
	}
	if names := slices.Concat(e.own.json, e.resource.json, e.scope.json); len(names) > 0 {
		slab.SetHeader(i, jsonHeader, marshal(names))
	}
}

// Events maps the log records of a request that was received at now. Those beyond a limit
// are left out and counted.
func (r *Request) Events(now time.Time) (events []Event, rejected Partial) {
	for _, rl := range r.ResourceLogs {
		resource := new(headers)
		resource.setAttributes(resourcePrefix, rl.Resource.Attributes)
		resource.set(resourceSchema, rl.SchemaURL)
		resource.setNumber(resourceDropped, int64(rl.Resource.Dropped))
		for _, sl := range rl.ScopeLogs {
			scope := new(headers)
			scope.set(scopeName, sl.Scope.Name)
			scope.set(scopeVersion, sl.Scope.Version)
			scope.setAttributes(scopePrefix, sl.Scope.Attributes)
			scope.set(scopeSchema, sl.SchemaURL)
			scope.setNumber(scopeDropped, int64(sl.Scope.Dropped))
			for i := range sl.LogRecords {
				e := Event{resource: resource, scope: scope}
				e.body, e.own = sl.LogRecords[i].event(now)
				err := cmp.Or(e.own.err, resource.err, scope.err)
				if e.own.attributes+resource.attributes+scope.attributes > AttributesMax {
					err = errTooWide
				}
				if err != nil {
					rejected = Partial{rejected.Rejected + 1, cmp.Or(rejected.Message, err.Error())}
					continue
				}
				events = append(events, e)
			}
		}
	}
	return events, rejected
}

var errTooWide = fmt.Errorf("a log record has more than %d attributes, with those of its resource and scope", AttributesMax)

func (r *logRecord) event(now time.Time) (body []byte, h *headers) {
	h = &headers{list: make([]header, 0, 5+len(r.Attributes))}
	observed := cmp.Or(r.ObservedTime, nanos(now.UnixNano()))
	h.add(timestampHeader, strconv.FormatUint(uint64(cmp.Or(r.Time, observed)/1e6), 10))
	h.add(timeHeader, strconv.FormatUint(uint64(r.Time), 10)) // also 0, or a sink would take timestamp for it
	h.add(observedHeader, strconv.FormatUint(uint64(observed), 10))
	h.setNumber(severityNumber, int64(r.SeverityNumber))
	h.set(severityText, r.SeverityText)
	h.set(traceIDHeader, hex.EncodeToString(r.TraceID))
	h.set(spanIDHeader, hex.EncodeToString(r.SpanID))
	h.setNumber(flagsHeader, int64(r.Flags))
	h.set(eventNameHeader, r.EventName)
	h.setNumber(droppedHeader, int64(r.Dropped))
	switch {
	case r.Body.String != nil:
		body = []byte(*r.Body.String)
	case r.Body.Bytes != nil:
		body = *r.Body.Bytes
		h.add(bodyHeader, "bytes")
	default:
		body, h.err = r.Body.appendPlain(nil, 0)
		h.add(bodyHeader, "json")
	}
	h.setAttributes("", r.Attributes)
	return body, h
}

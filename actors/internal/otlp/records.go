package otlp

import (
	"bytes"
	"encoding/json"
	"maps"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/encoding/eventtime"
	"github.com/sluicehq/sluice/persistence/record"
)

// Builder makes a request of events, in their order.
type Builder struct {
	Request
	defaults []keyValue
}

// NewBuilder returns a Builder that gives each resource the attributes of defaults that it lacks.
func NewBuilder(defaults map[string]string) *Builder {
	b := new(Builder)
	for _, key := range slices.Sorted(maps.Keys(defaults)) {
		b.defaults = append(b.defaults, keyValue{key, textValue([]byte(defaults[key]))})
	}
	return b
}

// entry is a log record with its resource and scope.
type entry struct {
	resource resourceLogs
	scope    scopeLogs
	record   logRecord
}

// Add appends event i of a slab.
func (b *Builder) Add(slab *record.Slab, i int) {
	e := entryOf(slab, i)
	attributes := &e.resource.Resource.Attributes
	for _, d := range b.defaults {
		if !slices.ContainsFunc(*attributes, func(kv keyValue) bool { return kv.Key == d.Key }) {
			*attributes = append(*attributes, d)
		}
	}
	if n := len(b.ResourceLogs); n == 0 || b.ResourceLogs[n-1].SchemaURL != e.resource.SchemaURL || !reflect.DeepEqual(&b.ResourceLogs[n-1].Resource, &e.resource.Resource) {
		b.ResourceLogs = append(b.ResourceLogs, e.resource)
	}
	rl := &b.ResourceLogs[len(b.ResourceLogs)-1]
	if n := len(rl.ScopeLogs); n == 0 || rl.ScopeLogs[n-1].SchemaURL != e.scope.SchemaURL || !reflect.DeepEqual(&rl.ScopeLogs[n-1].Scope, &e.scope.Scope) {
		rl.ScopeLogs = append(rl.ScopeLogs, e.scope)
	}
	sl := &rl.ScopeLogs[len(rl.ScopeLogs)-1]
	sl.LogRecords = append(sl.LogRecords, e.record)
}

func entryOf(slab *record.Slab, i int) *entry {
	e := &entry{record: logRecord{ObservedTime: nanos(max(0, slab.Time())) * 1e6}}
	switch kind, _ := slab.Header(i, bodyHeader); string(kind) {
	case "json":
		e.record.Body = parsePlain(slab.Body(i))
	case "bytes":
		e.record.Body.Bytes = new(append([]byte{}, slab.Body(i)...))
	default:
		e.record.Body = textValue(slab.Body(i))
	}
	var holdJSON []string
	if names, ok := slab.Header(i, jsonHeader); ok {
		_ = json.Unmarshal(names, &holdJSON) // without it, values are strings
	}
	_, exact := slab.Header(i, timeHeader)
	for name, text := range slab.Headers(i) {
		if name == timestampHeader {
			if ms, ok := eventtime.Header(text, time.Local); ok && ms >= 0 && ms <= math.MaxUint64/1_000_000 {
				if !exact {
					e.record.Time = nanos(ms) * 1e6
				}
				continue
			}
		}
		if strings.HasPrefix(name, "otlp.") && e.setField(name, text) {
			continue
		}
		if slices.Contains(holdJSON, name) {
			e.addAttribute(name, parsePlain(text))
		} else {
			e.addAttribute(name, textValue(text))
		}
	}
	return e
}

func (e *entry) addAttribute(name string, v value) {
	to := &e.record.Attributes
	if key, ok := strings.CutPrefix(name, resourcePrefix); ok {
		to, name = &e.resource.Resource.Attributes, key
	} else if key, ok := strings.CutPrefix(name, scopePrefix); ok {
		to, name = &e.scope.Scope.Attributes, key
	} else {
		name = strings.TrimPrefix(name, attributePrefix)
	}
	*to = append(*to, keyValue{validUTF8(name), v})
}

// setField is false for a header that is no field, or does not fit it. That one becomes an
// attribute, so nothing is lost.
func (e *entry) setField(name string, text []byte) bool {
	r := &e.record
	switch name {
	case bodyHeader, jsonHeader:
		return true
	case timeHeader:
		return setNumber(&r.Time, text)
	case observedHeader:
		return setNumber(&r.ObservedTime, text)
	case severityNumber:
		return setNumber(&r.SeverityNumber, text)
	case flagsHeader:
		return setNumber(&r.Flags, text)
	case droppedHeader:
		return setNumber(&r.Dropped, text)
	case resourceDropped:
		return setNumber(&e.resource.Resource.Dropped, text)
	case scopeDropped:
		return setNumber(&e.scope.Scope.Dropped, text)
	case traceIDHeader:
		return setID(&r.TraceID, text, 16)
	case spanIDHeader:
		return setID(&r.SpanID, text, 8)
	case severityText:
		return setText(&r.SeverityText, text)
	case eventNameHeader:
		return setText(&r.EventName, text)
	case resourceSchema:
		return setText(&e.resource.SchemaURL, text)
	case scopeName:
		return setText(&e.scope.Scope.Name, text)
	case scopeVersion:
		return setText(&e.scope.Scope.Version, text)
	case scopeSchema:
		return setText(&e.scope.SchemaURL, text)
	}
	return false
}

func setNumber[T nanos | count | severity](to *T, text []byte) bool {
	n, err := strconv.ParseUint(string(text), 10, 64)
	if err != nil || T(n) < 0 || uint64(T(n)) != n {
		return false
	}
	*to = T(n)
	return true
}

func setID(to *id, text []byte, size int) bool {
	var parsed id
	if parsed.UnmarshalText(text) != nil || len(parsed) != size {
		return false
	}
	*to = parsed
	return true
}

func setText(to *string, text []byte) bool {
	*to = string(bytes.ToValidUTF8(text, []byte("\uFFFD")))
	return true
}

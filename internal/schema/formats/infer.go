package formats

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/encoding/eventtime"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/schema/columnname"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

// Sample proposes an Avro schema for JSON objects. The zero value has seen none.
type Sample struct {
	root   shape
	fields int
}

// shape is what has been seen at one place.
type shape struct {
	kind   string // an Avro type, timestamp, or json for mixed ones; "" after only nulls
	names  []string
	fields map[string]*shape
	items  *shape
}

// maxSampleFields bounds the memory of a Sample.
const maxSampleFields = 100_000

// Add looks at one object.
func (s *Sample) Add(text []byte) error {
	v, err := parseJSON(string(text))
	if _, ok := v.(object); err == nil && !ok {
		err = errors.New("not a JSON object")
	}
	if err != nil {
		return err
	}
	if s.add(&s.root, v); s.fields > maxSampleFields {
		return fmt.Errorf("the sample has more than %d different fields; use a smaller one", maxSampleFields)
	}
	return nil
}

func (s *Sample) add(at *shape, v any) {
	switch v := v.(type) {
	case bool:
		at.widen("boolean")
	case json.Number:
		if _, err := v.Int64(); err == nil {
			at.widen("long")
		} else if strings.ContainsAny(string(v), ".eE") {
			at.widen("double")
		} else {
			at.widen("json") // a double would round it
		}
	case string:
		if t, _ := eventtime.ISO(v, time.UTC); datum.IsInstant(v) && t.Nanosecond()%1000 == 0 { // a schema in the settings would drop the rest
			at.widen("timestamp")
		} else {
			at.widen("string")
		}
	case []any:
		if at.widen("array"); at.items == nil {
			at.items = new(shape)
		}
		for _, item := range v {
			s.add(at.items, item)
		}
	case object:
		if at.widen("record"); at.fields == nil {
			at.fields = map[string]*shape{}
		}
		for _, m := range v {
			if at.fields[m.name] == nil {
				at.fields[m.name], at.names = new(shape), append(at.names, m.name)
				s.fields++
			}
			s.add(at.fields[m.name], m.value)
		}
	}
}

func (s *shape) widen(kind string) {
	switch pair := min(s.kind, kind) + " " + max(s.kind, kind); {
	case s.kind == "" || s.kind == kind:
		s.kind = kind
	case pair == "double long", pair == "string timestamp":
		s.kind = min(s.kind, kind)
	default:
		s.kind = "json"
	}
}

// Schema returns the proposal. Every field is nullable, since a sample proves none to be required.
func (s *Sample) Schema(name string) (schema.Definition, error) {
	if len(s.root.names) == 0 {
		return schema.Definition{}, errors.New("the sample has no fields: give one JSON object per line")
	}
	root := new(proposal).typeOf(&s.root, 0).(object)
	d := schema.Definition{Text: printJSON(append(object{{"type", "record"}, {"name", name}}, root.only("fields")...))}
	_, err := ParseNew(d, nil)
	return d, err
}

// proposal writes the Avro schema of a sample.
type proposal struct{ members, records int }

func (p *proposal) typeOf(s *shape, depth int) any {
	count := len(s.names)
	switch s.kind {
	case "timestamp":
		return object{{"type", "long"}, {"logicalType", "timestamp-micros"}}
	case "array":
		count = 1
	case "", "json":
		count = 0
	case "record":
	default:
		return s.kind
	}
	if !datum.GetsColumns(depth, p.members, count) {
		return object{{"type", "string"}, {"logicalType", "json"}}
	}
	if p.members += count; s.kind == "array" {
		return object{{"type", "array"}, {"items", []any{"null", p.typeOf(s.items, depth+1)}}}
	}
	fields := p.fieldsOf(s, depth+1)
	p.records++
	return object{{"type", "record"}, {"name", "T" + strconv.Itoa(p.records)}, {"fields", fields}}
}

func (p *proposal) fieldsOf(s *shape, depth int) (fields []any) {
	taken, keys := map[string]bool{}, map[string]bool{} // in lower case, as DuckDB, Hive and Spark compare names
	for _, key := range s.names {
		keys[strings.ToLower(key)] = true
	}
	for _, key := range s.names {
		name := columnname.Free(columnname.Of(key), func(name string) bool {
			return taken[strings.ToLower(name)] || name != key && keys[strings.ToLower(name)]
		})
		taken[strings.ToLower(name)] = true
		field := object{{"name", name}, {"type", []any{"null", p.typeOf(s.fields[key], depth)}}, {"default", nil}}
		if name != key {
			field = append(field, member{"aliases", []any{key}})
		}
		fields = append(fields, field)
	}
	return fields
}

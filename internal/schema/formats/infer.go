package formats

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/sluicehq/sluice/internal/schema"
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
		if _, ok := avroClocks["timestamp-micros"].count(v); ok {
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
	root := new(tableBuilder).shape(&s.root).(object)
	d := schema.Definition{Text: printJSON(append(object{{"type", "record"}, {"name", name}}, root.only("fields")...))}
	_, err := ParseNew(d, nil)
	return d, err
}

var notInName = regexp.MustCompile(`\W`)

func (b *tableBuilder) shape(s *shape) any {
	switch s.kind {
	case "", "json":
		return b.json()
	case "timestamp":
		return logical("long", "timestamp-micros")
	case "array":
		return b.nest(s, 1, func() any { return collection("array", nullable(b.shape(s.items))) })
	case "record":
		taken := map[string]bool{}
		return b.record(s, len(s.names), func(i int) object {
			key := s.names[i]
			name := notInName.ReplaceAllString(key, "_")
			for name == "" || name[0] <= '9' || taken[name] || name != key && s.fields[name] != nil {
				name = "_" + name
			}
			taken[name] = true
			field := append(column(name, nullable(b.shape(s.fields[key]))), member{"default", nil})
			if name != key {
				field = append(field, member{"aliases", []any{key}})
			}
			return field
		})
	}
	return s.kind
}

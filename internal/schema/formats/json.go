package formats

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

// object is a JSON object in its order, which is part of a schema's identity. The other
// values are []any, string, json.Number, bool and nil.
type object []member

type member struct {
	name  string
	value any
}

func (o object) get(name string) (any, bool) {
	for _, m := range slices.Backward(o) {
		if m.name == name {
			return m.value, true
		}
	}
	return nil, false
}

// valueOf returns a member, or the zero value if it is missing or of another type.
func valueOf[T any](o object, name string) T {
	v, _ := o.get(name)
	t, _ := v.(T)
	return t
}

func (o object) int(name string) int {
	n, _ := strconv.Atoi(string(valueOf[json.Number](o, name)))
	return n
}

// only returns the named members, in that order.
func (o object) only(names ...string) (out object) {
	for _, name := range names {
		if v, ok := o.get(name); ok {
			out = append(out, member{name, v})
		}
	}
	return out
}

func (o object) without(names ...string) object {
	return slices.DeleteFunc(slices.Clone(o), func(m member) bool { return slices.Contains(names, m.name) })
}

func parseJSON(text string) (any, error) {
	if !utf8.ValidString(text) {
		return nil, errNotUTF8
	}
	if syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal([]byte(text), new(json.RawMessage))); ok {
		if lines := strings.Count(text[:syntax.Offset], "\n"); lines > 0 {
			return nil, fmt.Errorf("not JSON, at line %d: %w", lines+1, syntax)
		}
		return nil, fmt.Errorf("not JSON, at byte %d: %w", syntax.Offset, syntax)
	}
	r := jsonReader{Decoder: json.NewDecoder(strings.NewReader(text))}
	r.UseNumber()
	return r.value(0)
}

type jsonReader struct {
	*json.Decoder
	values int
}

func (r *jsonReader) value(depth int) (any, error) {
	if depth > schema.MaxDepth {
		return nil, errTooDeep
	}
	if r.values++; r.values > maxValues {
		return nil, errTooMany
	}
	token, err := r.Token()
	if n, ok := token.(json.Number); ok && !modest(string(n)) {
		return nil, fmt.Errorf("the number %.40s has too many digits", n)
	}
	if _, opens := token.(json.Delim); !opens {
		return token, err
	}
	items, members := []any{}, object{}
	for r.More() {
		v, err := r.value(depth + 1)
		if name, _ := v.(string); err == nil && token == json.Delim('{') {
			v, err = r.value(depth + 1)
			members = append(members, member{name, v})
		} else {
			items = append(items, v)
		}
		if err != nil {
			return nil, err
		}
	}
	if _, err = r.Token(); token == json.Delim('{') {
		return members, err
	}
	return items, err
}

const maxDigits = datum.MaxDigits

func modest(number string) bool {
	at := strings.IndexAny(number, "eEpP")
	return len(number) <= maxDigits && (at < 0 || len(strings.TrimLeft(number[at+1:], "+-0")) <= 3)
}

// rebuild copies v, with each object replaced by what convert makes of it.
func rebuild(v any, convert func(object) any) any {
	switch v := v.(type) {
	case object:
		out := make(object, len(v))
		for i, m := range v {
			out[i] = member{m.name, rebuild(m.value, convert)}
		}
		return convert(out)
	case []any:
		out := make([]any, len(v))
		for i, item := range v {
			out[i] = rebuild(item, convert)
		}
		return out
	}
	return v
}

func sorted(v any) any {
	return rebuild(v, func(o object) any {
		slices.SortStableFunc(o, func(a, b member) int { return strings.Compare(a.name, b.name) })
		return o
	})
}

func (o object) toMap() map[string]any {
	out := make(map[string]any, len(o))
	for _, m := range o {
		out[m.name] = m.value
	}
	return out
}

// withMaps is v as encoding/json would have decoded it.
func withMaps(v any) any { return rebuild(v, func(o object) any { return o.toMap() }) }

func printJSON(v any) string { return string(appendJSON(nil, v)) }

func appendJSON(dst []byte, v any) []byte {
	switch v := v.(type) {
	case nil:
		return append(dst, "null"...)
	case string:
		return datum.AppendString(dst, v)
	case object:
		dst = append(dst, '{')
		for _, m := range v {
			dst = appendJSON(datum.AppendName(dst, m.name), m.value)
		}
		return append(dst, '}')
	case []any:
		dst = append(dst, '[')
		for _, item := range v {
			dst = appendJSON(datum.AppendComma(dst), item)
		}
		return append(dst, ']')
	}
	return fmt.Append(dst, v)
}

// jacksonToken matches a string, or what Java's parsers take and JSON lacks.
var jacksonToken = regexp.MustCompile(`(?s)"(?:[^"\\]|\\.)*"|//[^\n\r]*|/\*.*?\*/|NaN|-?Infinity|^\x{FEFF}`)

// parseSchemaJSON is parseJSON with comments and numbers that are not finite. Unless strict it ignores what
// follows the value, as older parsers of Avro do.
func parseSchemaJSON(text string, strict bool) (any, error) {
	if json.Valid([]byte(text)) {
		return parseJSON(text)
	}
	text = jacksonToken.ReplaceAllStringFunc(text, func(token string) string {
		switch token[0] {
		case '"':
			return token
		case 'N', 'I', '-':
			return `"` + token + `"`
		}
		return " " + strings.Repeat("\n", strings.Count(token, "\n")) // errors name lines
	})
	if first := new(json.RawMessage); !strict && json.NewDecoder(strings.NewReader(text)).Decode(first) == nil {
		text = string(*first)
	}
	return parseJSON(text)
}

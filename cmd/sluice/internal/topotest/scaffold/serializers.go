package scaffold

import (
	"encoding/json"
	"os"
	"regexp"
	"strings"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// What a sink's serializer wants of a body. Like all clues these are guesses: the test runs the real one.

// serializer returns the settings of c's serializer, if it is of this kind.
func (c component) serializer(category kinds.Category, name string) (topologies.Settings, bool) {
	for _, p := range c.parts(category) {
		if p.Kind.Name == name {
			return topologies.NewSettings(p.Kind, p.Name, p.Values), true
		}
	}
	return topologies.Settings{}, false
}

// refuses reports whether the sink c would make a dead letter of body.
func (c component) refuses(body string) bool {
	var object map[string]json.RawMessage
	isObject := json.Unmarshal([]byte(body), &object) == nil
	if s, ok := c.serializer(kinds.HBaseSerializer, "regex"); ok {
		pattern, err := regexp.Compile(`(?s)^(?:` + s.String("regex") + `)$`)
		return err == nil && !pattern.MatchString(body)
	}
	if s, ok := c.serializer(kinds.Serializer, "parquet"); ok {
		return !isObject || !strings.EqualFold(s.String("input"), "json")
	}
	return c.Kind.Name == "iceberg" && !isObject
}

func (c *clues) readSerializer(sink component) {
	if s, ok := sink.serializer(kinds.HBaseSerializer, "regex"); ok {
		c.patterns = append(c.patterns, s.String("regex"))
	}
	s, ok := sink.serializer(kinds.Serializer, "parquet")
	if !ok {
		return
	}
	text := []byte(s.String("schema"))
	if len(text) == 0 {
		text, _ = os.ReadFile(s.Path("schemaFile")) // without one, the user completes the event
	}
	var schema any
	_ = json.Unmarshal(text, &schema) // the test reports a bad schema
	row, _ := sampleOf(schema).(map[string]any)
	for name, value := range row {
		put(c.fields, []string{name}, value)
	}
}

// sampleOf returns a JSON value of an Avro schema. That of a named type which it only refers to is nil.
func sampleOf(schema any) any {
	switch s := schema.(type) {
	case []any:
		if len(s) > 0 {
			return sampleOf(s[0])
		}
	case string:
		return map[string]any{"string": anyValue, "bytes": "", "boolean": true, "int": 1, "long": 1, "float": 1, "double": 1,
			"array": []any{}, "map": map[string]any{}}[s]
	case map[string]any:
		if symbols, _ := s["symbols"].([]any); len(symbols) > 0 {
			return symbols[0]
		}
		if s["logicalType"] == "decimal" {
			return 0
		}
		fields, isRecord := s["fields"].([]any)
		if !isRecord {
			return sampleOf(s["type"])
		}
		row := map[string]any{}
		for _, f := range fields {
			field, _ := f.(map[string]any)
			name, _ := field["name"].(string)
			row[name] = sampleOf(field["type"])
		}
		return row
	}
	return nil
}

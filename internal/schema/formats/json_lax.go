package formats

import (
	"encoding/json"
	"regexp"
	"strings"
)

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

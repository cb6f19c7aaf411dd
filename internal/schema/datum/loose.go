package datum

import (
	"bytes"
	"time"
	"unicode/utf8"

	"github.com/sluicehq/sluice/internal/encoding/eventtime"
	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
)

// The rules for JSON that no schema describes: see Encoder.Loose.

// ScalarOf returns the type that a JSON string, number or boolean suggests. An integer beyond
// 64 bits suggests JSON, since a double would round it.
func ScalarOf(value []byte) *Type {
	switch {
	case value[0] == '"' && IsInstant(string(value[1:len(value)-1])):
		return &Type{Kind: Long, Clock: ClockNamed("timestamp-micros")}
	case value[0] == '"':
		return &Type{Kind: String}
	case !isNumber(value):
		return &Type{Kind: Boolean}
	case bytes.ContainsAny(value, ".eE"):
		return &Type{Kind: Double}
	}
	if _, ok := parseInteger(value); ok {
		return &Type{Kind: Long}
	}
	return Any
}

// IsInstant reports whether text is a date and time in ISO 8601, with an offset.
func IsInstant(text string) bool {
	t, ok := eventtime.ISO(text, noZone)
	return ok && t.Location() != noZone && len(text) > len(time.DateOnly)
}

// IsFraction reports whether value is a number, perhaps in quotes, that only a double can stand for.
func IsFraction(value []byte) bool {
	if value = unquoteLiteral(value); !isNumber(value) || !bytes.ContainsAny(value, ".eE") {
		return false
	}
	_, whole := parseInteger(value)
	return !whole
}

// unquoteLiteral returns the number or boolean that a string spells exactly, and else value. "007" is no number.
func unquoteLiteral(value []byte) []byte {
	if value[0] != '"' || len(value) == 2 {
		return value
	}
	content := value[1 : len(value)-1]
	if string(content) == "true" || string(content) == "false" || isNumber(content) && content[len(content)-1] != ' ' && jsonscan.Valid(content) {
		return content
	}
	return value
}

func (e *Encoder) looseScalar(dst []byte, t *Type, value []byte) ([]byte, error) {
	switch isText := value[0] == '"'; {
	case t.Kind == Null, value[0] == '{', value[0] == '[':
	case t.Kind == String && !isText:
		return AppendBytes(dst, value), nil
	case t.Kind == String && hasLoneSurrogate(value): // half an emoji, which UTF-8 cannot hold
		e.Unmapped.Add(value)
	case t.Clock != nil && !isText: // its unit is unknown
		return dst, mismatch(t, value)
	case t.Kind != String && t.Clock == nil:
		value = unquoteLiteral(value)
	}
	return e.scalar(dst, t, value)
}

func hasLoneSurrogate(text []byte) bool {
	for at := bytes.IndexByte(text, '\\'); at >= 0; at = bytes.IndexByte(text, '\\') {
		r, size := jsonscan.Escape(text[at:])
		if r == utf8.RuneError && text[at+2]|0x20 == 'd' {
			return true
		}
		text = text[at+size:]
	}
	return false
}

// placeLoosely puts the value of field i into members. It keeps the value of a repeated member that it replaces.
func (e *Encoder) placeLoosely(members [][]byte, t *Type, i int, value []byte) {
	if twin := t.Fields[i].Twin - 1; twin >= 0 && IsFraction(value) == (twin > i) {
		i = twin
	}
	if members[i] != nil && !bytes.Equal(members[i], value) {
		e.Unmapped.Add(members[i])
		e.Unmapped.InField(e.Unmapped.Len()-1, t.Fields[i].Name)
	}
	members[i] = value
}

// appendAbsent appends null for a field, but a record of nulls for a record. DuckDB 2.0.1 fails
// on a whole table once a struct that has nulls gains a struct, as those of logs soon do.
func appendAbsent(dst []byte, nullable *Type) []byte {
	t := nullable.Branches[1]
	if t.Kind != Record || t.Lenient {
		return append(dst, NullBranch)
	}
	dst = append(dst, ValueBranch)
	for i := range t.Fields {
		dst = appendAbsent(dst, t.Fields[i].Type)
	}
	return dst
}

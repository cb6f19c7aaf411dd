package datum

import (
	"bytes"
	"time"
	"unicode/utf8"

	"github.com/sluicehq/sluice/internal/encoding/eventtime"
	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
)

// The rules for JSON that no schema describes: see Encoder.Loose.

// ScalarOf returns the type that a JSON string, number or boolean suggests. It may not hold the
// value, as a Long does not hold an integer beyond 64 bits.
func ScalarOf(value []byte) *Type {
	switch {
	case value[0] == '"' && IsInstant(string(value[1:len(value)-1])):
		return &Type{Kind: Long, Clock: ClockNamed("timestamp-micros")}
	case value[0] == '"':
		return &Type{Kind: String}
	case !isNumber(value):
		return &Type{Kind: Boolean}
	case isFraction(value):
		return &Type{Kind: Double}
	}
	return &Type{Kind: Long}
}

// HoldsLoosely reports whether a loose Encoder takes a JSON value for the scalar t.
func HoldsLoosely(t *Type, value []byte) bool {
	var room [64]byte
	e := Encoder{Loose: true, Keep: FinerTime | RoundedNumber | Mismatch}
	_, err := e.Append(room[:0], Value{Type: t, Data: value, IsJSON: true})
	return err == nil && len(e.Misfits) == 0
}

// IsInstant reports whether text is a date and time in ISO 8601, with an offset.
func IsInstant(text string) bool {
	t, ok := eventtime.ISO(text, noZone)
	return ok && t.Location() != noZone && len(text) > len(time.DateOnly)
}

// UnquoteLiteral returns the number or boolean that a string spells exactly, and else value. "007" is no number.
func UnquoteLiteral(value []byte) []byte {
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
	case t.Kind == String, t.Clock != nil:
	case t.Lenient, t.IsDecimal():
		value = UnquoteLiteral(value)
	case isText && (t.isNumber() || t.Kind == Boolean):
		return e.spelled(dst, t, value)
	case t.isInteger() && isFraction(value):
		return dst, mismatch(t, value)
	}
	return e.scalar(dst, t, value)
}

// isFraction reports whether a number is written as one, as 10.0 and 1e3 are.
func isFraction(number []byte) bool {
	for _, c := range number {
		if c == '.' || c|0x20 == 'e' {
			return true
		}
	}
	return false
}

// spelled takes a string for the number or boolean that prints as it. "1.10" may be a version, and "1e5" a code.
func (e *Encoder) spelled(dst []byte, t *Type, value []byte) ([]byte, error) {
	literal := UnquoteLiteral(value)
	if literal[0] == '"' || string(literal) == "-0" {
		return dst, mismatch(t, value)
	}
	out, err := e.scalar(dst, t, literal)
	var room [32]byte
	if err != nil || !bytes.Equal(AppendText(room[:0], Value{Type: t, Data: out[len(dst):]}), literal) {
		return dst, mismatch(t, value)
	}
	return out, nil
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

// placeLoosely sets the value of a member. Of a repeated one the last that is not null counts,
// and the others are unmapped. Those must be scalars, or their own members would read as null.
func (e *Encoder) placeLoosely(member *[]byte, name string, value []byte) error {
	switch earlier := *member; {
	case earlier == nil, earlier[0] == 'n', bytes.Equal(earlier, value):
	case value[0] == 'n':
		return nil
	case earlier[0] == '{', earlier[0] == '[':
		return InField(name, errRepeated)
	default:
		e.Unmapped.Add(earlier)
		e.Unmapped.InField(e.Unmapped.Len()-1, name)
	}
	*member = value
	return nil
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

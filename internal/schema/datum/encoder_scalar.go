package datum

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"

	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
)

func (e *Encoder) scalar(dst []byte, t *Type, value []byte) ([]byte, error) {
	switch {
	case t.Kind == Null && value[0] == 'n':
		return dst, nil
	case t.Kind == Boolean && (value[0] == 't' || value[0] == 'f'):
		return AppendBool(dst, value[0] == 't'), nil
	case isNumber(value):
		return e.number(dst, t, value)
	case value[0] == '"':
		return e.text(dst, t, value)
	}
	return dst, mismatch(t, value)
}

// converted reads value as t.Written, and converts that to t.
func (e *Encoder) converted(dst []byte, t *Type, value []byte, depth int) ([]byte, error) {
	start := len(dst)
	dst, err := e.value(dst, t.Written, value, depth)
	if err != nil {
		return dst, err
	}
	end := len(dst)
	written := Value{Type: t.Written, Data: dst[start:]}
	convert := ConversionOf(t.Written, t)
	if convert == nil {
		return dst, mismatch(t, value)
	}
	dst, fit := convert(dst, written, t)
	switch fit {
	case NoFit:
		return dst, mismatch(t, value)
	case Rounded:
		if value, err = written.AppendJSON(nil); err == nil {
			err = e.lose(RoundedNumber, value)
		}
	}
	return append(dst[:start], dst[end:]...), err
}

// lose deals with a value that is rounded.
func (e *Encoder) lose(loss Loss, value []byte) error {
	if e.Refuse&loss != 0 {
		return fmt.Errorf("%s has more digits than the type holds", describe(value))
	}
	if e.Keep&loss != 0 {
		e.Unmapped.Add(value)
	}
	return nil
}

func (e *Encoder) number(dst []byte, t *Type, number []byte) (_ []byte, err error) {
	switch {
	case t.IsDecimal() && !e.inDefault:
		return appendDecimal(dst, t, number)
	case t.isInteger():
		if n, ok := parseInteger(number); ok && t.holds(n) {
			if t.Clock != nil && e.CheckUnits && !e.inDefault {
				err = t.Clock.checkUnit(n)
			}
			return binary.AppendVarint(dst, n), err
		}
	case t.isFloat():
		if f, err := strconv.ParseFloat(string(number), t.bits()); err == nil && (e.Keep&Mismatch == 0 || !overstrains(f, number)) {
			if (e.Keep|e.Refuse)&RoundedNumber != 0 && !keepsDigits(f, number) {
				err = e.lose(RoundedNumber, number)
			}
			return appendFloat(dst, t, f), err
		}
	}
	return dst, mismatch(t, number)
}

func (e *Encoder) text(dst []byte, t *Type, value []byte) ([]byte, error) {
	text, err := unquote(value)
	switch {
	case err != nil:
		return dst, err
	case t.Kind == String, t.Kind == JSON:
		return AppendBytes(dst, text), nil
	case t.IsDecimal() && !e.inDefault && t.Form != Base64:
		return appendDecimal(dst, t, text)
	case t.isFloat() && t.Form != Finite && (e.inDefault || slices.Contains([]string{"NaN", "Infinity", "-Infinity"}, string(text))):
		if f, err := strconv.ParseFloat(string(text), t.bits()); err == nil {
			return appendFloat(dst, t, f), nil
		}
	case t.Clock != nil:
		count, fit, err := t.Clock.parse(text)
		if fit == Rounded {
			err = e.lose(FinerTime, value)
		}
		return binary.AppendVarint(dst, count), err
	case t.Kind == Enum:
		if i := slices.Index(t.Symbols, string(text)); i >= 0 {
			return binary.AppendVarint(dst, int64(i)), nil
		}
	case t.Kind == Bytes, t.Kind == Fixed:
		raw, err := base64.StdEncoding.AppendDecode(nil, text)
		if e.inDefault {
			raw, err = charmap.ISO8859_1.NewEncoder().Bytes(text)
		}
		if err == nil && t.Kind == Bytes {
			return AppendBytes(dst, raw), nil
		}
		if err == nil && len(raw) == t.Size {
			return append(dst, raw...), nil
		}
	}
	return dst, mismatch(t, value)
}

var wanted = map[Kind]string{
	Null: "null", Boolean: "true or false", Int: "a 32-bit integer", Long: "a 64-bit integer", Float: "a 32-bit float",
	Double: "a 64-bit float", String: "a string", JSON: "a string", Bytes: "a base64 string", Enum: "a symbol of the enum",
	Record: "an object", Array: "an array", Map: "an object",
}

func mismatch(t *Type, value []byte) error {
	want := wanted[t.Kind]
	switch {
	case t.IsDecimal():
		want = "a decimal number"
	case t.Clock != nil:
		want = "an integer or a time as a string"
	case t.Kind == Fixed:
		want = fmt.Sprintf("%d bytes as a base64 string", t.Size)
	}
	return fmt.Errorf("want %s, got %s", want, describe(value))
}

// unquote returns the content of a string.
func unquote(text []byte) ([]byte, error) {
	if !utf8.Valid(text) {
		return nil, ErrNotUTF8
	}
	content := text[1 : len(text)-1]
	if bytes.IndexByte(content, '\\') < 0 {
		return content, nil
	}
	return jsonscan.Unescape(make([]byte, 0, len(content)), content), nil
}

// describe names a value for an error.
func describe(value []byte) string {
	switch value[0] {
	case '{':
		return "an object"
	case '[':
		return "an array"
	case '"':
		return "the string " + Quote(value[1:len(value)-1])
	case 't', 'f', 'n':
		return string(value)
	}
	quoted := Quote(value)
	return "the number " + string(bytes.ReplaceAll([]byte(quoted), []byte(`"`), nil))
}

func isNumber(value []byte) bool { return value[0] == '-' || '0' <= value[0] && value[0] <= '9' }

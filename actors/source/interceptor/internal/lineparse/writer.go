package lineparse

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
	"unsafe"

	"github.com/sluicehq/sluice/internal/encoding/eventtime"
)

// valueType is the JSON type that a field's text is written as.
type valueType int

const (
	typeString valueType = iota
	typeAuto             // a boolean, or a number if it can hardly be an identifier
	typeInt
	typeFloat
	typeBool
	typeTime
)

// typeNamed also knows the names that grok patterns use.
func typeNamed(name string) (valueType, error) {
	switch strings.ToLower(name) {
	case "string":
		return typeString, nil
	case "auto":
		return typeAuto, nil
	case "int", "integer", "long":
		return typeInt, nil
	case "float", "double":
		return typeFloat, nil
	case "bool", "boolean":
		return typeBool, nil
	case "time", "timestamp":
		return typeTime, nil
	}
	return 0, fmt.Errorf("unknown type %q; use string, int, float, bool, time or auto", name)
}

// writer builds the body of one event.
type writer struct {
	buf       []byte
	extra     []byte // members for the end of the object, each after a comma
	misfit    *field // the first whose value does not fit its type
	fractions fractions
	hasTime   bool
	millis    int64 // the event's time
	times     eventtime.Context
	log       *slog.Logger
	warned    bool // of a zone's name
}

// bufferKept is the largest buffer that outlives its line.
const bufferKept = 1 << 20

func (w *writer) reset() {
	w.buf, w.hasTime = w.buf[:0], false
	w.extra, w.misfit = w.extra[:0], nil
	if cap(w.buf)+cap(w.extra) > bufferKept {
		w.buf, w.extra = nil, nil
	}
}

func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// finish follows the object's closing brace. A misfit fails the line: as text it would turn the
// field's column into one of texts, and left out it would read as null.
func (w *writer) finish() error {
	if f := w.misfit; f != nil {
		return fmt.Errorf("%s is no %s; set types.%[1]s = string if it may be any text", f.name, typeNames[f.typ])
	}
	if len(w.extra) > 0 {
		w.buf = append(append(w.buf[:len(w.buf)-1], w.extra...), '}')
	}
	return nil
}

var typeNames = map[valueType]string{typeInt: "int", typeFloat: "float", typeBool: "bool", typeTime: "time"}

// isStrict reports whether all values of f must have its type. A time that only a name or a pattern
// implies may be text.
func (f *field) isStrict() bool {
	return f.typ == typeInt || f.typ == typeFloat || f.typ == typeBool || f.typ == typeTime && f.declared
}

// value writes text as f's type.
func (w *writer) value(f *field, text []byte) {
	if f.clock != nil && w.time(f, text) {
		return
	}
	fits := false
	switch f.typ {
	case typeAuto:
		fits = w.auto(f, bytes.Trim(text, " "))
	case typeInt:
		fits = w.integer(bytes.TrimSpace(text))
	case typeFloat:
		fits = w.float(bytes.TrimSpace(text))
	case typeBool:
		fits = w.boolean(view(bytes.TrimSpace(text)))
	case typeString, typeTime:
	}
	switch {
	case fits:
	case !f.isStrict():
		w.buf = appendString(w.buf, text)
	case isAbsent(view(bytes.TrimSpace(text))):
		w.buf = append(w.buf, "null"...)
	case (f.typ == typeInt || f.typ == typeFloat) && w.upstreamList(f, text):
	default:
		w.misfit = cmp.Or(w.misfit, f)
	}
}

// isAbsent knows what loggers and databases write for no value.
func isAbsent(text string) bool {
	return text == "" || text == "-" || text == `\N` || strings.EqualFold(text, "null")
}

func (w *writer) auto(f *field, text []byte) bool {
	fits := isPlainNumber(text) && w.fractions.isNumber(f.name, text) || isScientific(text)
	if fits = fits || string(text) == "true" || string(text) == "false"; fits {
		w.buf = append(w.buf, text...)
	}
	return fits
}

func (w *writer) integer(text []byte) bool {
	if n := len(text); 0 < n && n < 19 && text[0] != '0' && leadingDigits(view(text)) == n {
		w.buf = append(w.buf, text...)
		return true
	}
	text, decimals, _ := bytes.Cut(text, []byte(".")) // 3.0 has been through a float
	if len(bytes.TrimLeft(text, "+-0123456789")) > 0 || len(bytes.TrimLeft(decimals, "0")) > 0 || len(bytes.TrimLeft(text, "+-")) == 0 {
		return false
	}
	n, err := strconv.ParseInt(view(text), 10, 64)
	if err == nil {
		w.buf = strconv.AppendInt(w.buf, n, 10)
	}
	return err == nil
}

// float always writes a decimal point, so that a column does not begin as one of integers, and no
// more digits than a double has, so that it does not become one of texts.
func (w *writer) float(text []byte) bool {
	start := len(w.buf)
	if isPlainNumber(text) {
		w.buf = append(w.buf, text...)
	} else {
		// ParseFloat also reads NaN and hexadecimal numbers, and allocates its errors.
		if len(bytes.TrimLeft(text, "+-.0123456789eE")) > 0 || len(bytes.TrimLeft(text, "+-")) == 0 {
			return false
		}
		x, err := strconv.ParseFloat(view(text), 64)
		if err != nil {
			return false
		}
		if math.Abs(x) > 1<<53 {
			w.buf = strconv.AppendFloat(w.buf, x, 'e', -1, 64)
			return true
		}
		w.buf = strconv.AppendFloat(w.buf, x, 'f', -1, 64)
	}
	if bytes.IndexByte(w.buf[start:], '.') < 0 {
		w.buf = append(w.buf, ".0"...)
	}
	return true
}

func (w *writer) boolean(text string) bool {
	for i, word := range [...]string{"false", "true", "0", "1", "no", "yes", "off", "on", "f", "t"} {
		if strings.EqualFold(text, word) {
			w.buf = strconv.AppendBool(w.buf, i%2 == 1)
			return true
		}
	}
	return false
}

// time writes RFC 3339 in UTC, with 0, 3, 6 or 9 digits after the second.
func (w *writer) time(f *field, text []byte) bool {
	t, err := f.clock.Read(view(text), &w.times)
	if err != nil {
		if errors.Is(err, eventtime.ErrZoneName) && !w.warned {
			w.warned = true
			w.log.Warn("cannot read a time", "field", f.name, "err", err)
		}
		return false
	}
	if f.isEventTime && !w.hasTime {
		w.hasTime, w.millis = true, t.UnixMilli()
	}
	w.buf = t.UTC().AppendFormat(append(w.buf, '"'), time.RFC3339)
	if nanos := t.Nanosecond(); nanos != 0 {
		point := len(w.buf) - 1
		w.buf = strconv.AppendInt(w.buf[:point], int64(1e9+nanos), 10)
		w.buf[point] = '.' // in place of the leading 1
		for bytes.HasSuffix(w.buf, []byte("000")) {
			w.buf = w.buf[:len(w.buf)-3]
		}
		w.buf = append(w.buf, 'Z')
	}
	w.buf = append(w.buf, '"')
	return true
}

// appendString appends text as a JSON string. A byte that is not UTF-8 becomes the four characters
// \xHH, as nginx and Apache write it: encoding/json would replace it with U+FFFD.
func appendString(dst, text []byte) []byte {
	const hex = "0123456789ABCDEF"
	dst = append(dst, '"')
	for {
		n := plainPrefix(text)
		dst = append(dst, text[:n]...)
		if text = text[n:]; len(text) == 0 {
			return append(dst, '"')
		}
		size := 1
		switch c := text[0]; {
		case c == '"' || c == '\\':
			dst = append(dst, '\\', c)
		case c == '\n':
			dst = append(dst, `\n`...)
		case c == '\t':
			dst = append(dst, `\t`...)
		case c < ' ':
			dst = append(dst, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
		default:
			if _, size = utf8.DecodeRune(text); size > 1 {
				dst = append(dst, text[:size]...)
			} else {
				dst = append(dst, '\\', '\\', 'x', hex[c>>4], hex[c&15])
			}
		}
		text = text[size:]
	}
}

// plainPrefix counts the leading bytes that are ASCII and need no escape in JSON.
func plainPrefix(text []byte) (n int) {
	const ones, highs = 0x0101010101010101, 0x8080808080808080
	for ; n+8 <= len(text); n += 8 {
		// A subtraction sets the high bit of a byte that was below the number subtracted.
		x := binary.LittleEndian.Uint64(text[n:])
		if (x|(x-ones*' ')|((x^ones*'"')-ones)|((x^ones*'\\')-ones))&highs != 0 {
			break
		}
	}
	for n < len(text) && ' ' <= text[n] && text[n] < utf8.RuneSelf && text[n] != '"' && text[n] != '\\' {
		n++
	}
	return n
}

package datum

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"math"
	"strconv"
	"time"
	"unicode/utf8"
)

// Fit says how much of a value another type holds.
type Fit uint8

// The fits.
const (
	Exact Fit = iota
	// Rounded is the nearest value, such as a time without its last digits.
	Rounded
	NoFit
)

// Conversion appends a scalar as a datum of another type. With NoFit, what it appends does not count.
type Conversion func(dst []byte, v Value, to *Type) ([]byte, Fit)

// Copies reports whether every datum of the scalar from is also the same value of to.
func Copies(from, to *Type) bool {
	switch {
	case to.Bounded, to.Clock != nil && from.Clock != to.Clock, from.IsDecimal() != to.IsDecimal():
		return false
	case from.IsDecimal() && (from.Scale != to.Scale || from.Precision > to.Precision):
		return false
	}
	return from.Kind == to.Kind && from.Size == to.Size || from.Kind == Int && to.Kind == Long || from.Kind == String && to.Kind == Bytes
}

// ConversionOf returns nil if the two scalars have no value in common. to is no Enum or Record;
// a String with Numbers takes the numbers of that enum. Booleans count as 0 and 1.
func ConversionOf(from, to *Type) Conversion {
	numeric := from.isNumber() || from.Kind == Boolean || from.Numbers != nil
	switch {
	case to.Was != nil:
		return convertAsStored
	case Copies(from, to):
		return func(dst []byte, v Value, _ *Type) ([]byte, Fit) { return append(dst, v.Data...), Exact }
	case to.Lenient && from.Clock.isTimestamp() && to.Clock.isTimestamp() && from.Kind != String:
		return convertTime
	case to.Lenient && goesByText(from, to):
		return ConvertByText
	case from.Clock != nil && to.Clock != nil && !to.Clock.includes(from.Clock):
	case from.Clock != nil && to.Clock != nil && from.isInteger() && to.Kind == Long && from.Clock.Unit == time.Millisecond && to.Clock.Unit == time.Microsecond && !to.Bounded:
		return millisToMicros
	case to.Clock != nil && (from.Clock != nil || from.Kind == String):
		return convertTime
	case from.isText() && to.isText() && (to.Kind != String || to.Form == Text || to.Lenient):
		return convertText
	case to.Numbers != nil && (from.isInteger() || from.Kind == Boolean), numeric && (to.isNumber() || to.Kind == Boolean):
		return convertNumber
	case to.Kind == String && from.Clock != nil && from.Clock.Family == TimeOfDay: // whose JSON is only its count
		return ConvertToText
	case to.Lenient:
		return ConvertByText
	case to.Kind == String:
		return ConvertToText
	}
	return nil
}

// includes reports whether c's family has the times of another. A date is its midnight, in UTC for an instant.
func (c *Clock) includes(other *Clock) bool {
	return c.Family == other.Family || other.Family == Date && c.isTimestamp()
}

// convertAsStored gives a value the text that it would have if it had been stored as to.Was.
func convertAsStored(dst []byte, v Value, to *Type) ([]byte, Fit) {
	if convert := ConversionOf(v.Type, to.Was); convert != nil {
		if stored, fit := convert(nil, v, to.Was); fit == Exact {
			v = Value{Type: to.Was, Data: stored}
		}
	}
	return ConvertToText(dst, v, to)
}

func convertTime(dst []byte, v Value, to *Type) ([]byte, Fit) {
	if v.Type.Clock == nil {
		v.Type = &Type{Kind: String, Clock: to.Clock}
	}
	m, ok := v.moment()
	if !ok {
		return dst, NoFit
	}
	count, fit := to.Clock.count(m)
	if fit == Rounded && to.Form == Unrounded || to.Bounded && !to.Clock.IsReadable(count) {
		return dst, NoFit
	}
	return binary.AppendVarint(dst, count), max(fit, exactIf(to.holds(count)))
}

// millisToMicros is a faster convertTime for what every record of some topics needs.
func millisToMicros(dst []byte, v Value, to *Type) ([]byte, Fit) {
	const most = infiniteTimestamp / 1000
	if count := v.long(); -most < count && count < most {
		return binary.AppendVarint(dst, count*1000), Exact
	}
	return convertTime(dst, v, to)
}

func convertText(dst []byte, v Value, to *Type) ([]byte, Fit) {
	switch {
	case v.Type.Kind == Enum:
		return AppendBytes(dst, v.Type.symbol(v.long())), exactIf(to.Kind != Fixed)
	case to.Kind == Fixed:
		return append(dst, v.bytes()...), exactIf(len(v.bytes()) == to.Size)
	case to.Kind == Bytes, utf8.Valid(v.bytes()):
		return AppendBytes(dst, v.bytes()), Exact
	}
	dst, _ = ConvertToText(dst, v, to)
	return dst, Rounded // base64 could pass for the text itself
}

func exactIf(ok bool) Fit {
	if ok {
		return Exact
	}
	return NoFit
}

func roundedIf(rounded bool) Fit {
	if rounded {
		return Rounded
	}
	return Exact
}

// convertNumber goes by way of the number's digits.
func convertNumber(dst []byte, v Value, to *Type) ([]byte, Fit) {
	var text []byte
	switch from := v.Type; {
	case from.isFloat() && to.isFloat():
		f := v.float()
		return appendFloat(dst, to, f), exactIf(to.Kind == Double || math.IsNaN(f) || float64(float32(f)) == f)
	case from.isFloat():
		if f := v.float(); math.IsNaN(f) || math.IsInf(f, 0) {
			return dst, NoFit
		}
		text = strconv.AppendFloat(nil, v.float(), 'e', -1, from.bits())
	case from.IsDecimal(), from.Form == VariableDecimal:
		n, ok := v.decimal()
		if !ok {
			return dst, NoFit
		}
		text = []byte(n.String())
	default:
		text = strconv.AppendInt(nil, v.long(), 10)
	}
	return convertDigits(dst, text, to)
}

func convertDigits(dst, text []byte, to *Type) ([]byte, Fit) {
	if to.IsDecimal() {
		out, err := appendDecimal(dst, to, text)
		return out, exactIf(err == nil)
	}
	if to.isFloat() {
		f, err := strconv.ParseFloat(string(text), to.bits())
		return appendFloat(dst, to, f), exactIf(err == nil && printsAs(f, to.bits(), text) && !overstrains(f, text))
	}
	n, ok := parseInteger(text)
	switch to.Kind {
	case Boolean:
		return AppendBool(dst, n == 1), exactIf(ok && (n == 0 || n == 1))
	case String:
		return AppendBytes(dst, to.symbol(n)), exactIf(ok)
	}
	return binary.AppendVarint(dst, n), exactIf(ok && to.holds(n) && (to.Clock == nil || to.Clock.inRange(n)))
}

// The rules for a type that somebody else has chosen: see Type.Lenient.

// isTimestamp works on nil.
func (c *Clock) isTimestamp() bool { return c != nil && (c.Family == Instant || c.Family == Local) }

// goesByText reports whether a value means what it prints as, and not what its bits say: the double
// 0.1 is the decimal 0.1, and a plain number is no time, since its unit is unknown.
func goesByText(from, to *Type) bool {
	switch {
	case to.Clock != nil:
		return from.Clock == nil || from.Clock.Family != to.Clock.Family
	case to.UUID:
		return from.Kind == String
	}
	return from.isFloat() && to.Kind != Double
}

// ConvertByText is a Conversion between any two types, by way of JSON. It is Rounded if digits or members are lost.
func ConvertByText(dst []byte, v Value, to *Type) ([]byte, Fit) {
	text, err := v.AppendJSON(nil)
	if err != nil {
		return dst, NoFit
	}
	if to.Written != nil { // v has been read as that
		to = new(*to)
		to.Written = nil
	}
	e := Encoder{Keep: UnknownMember | FinerTime | RoundedNumber | Mismatch, SkipNulls: true}
	if dst, err = e.Append(dst, Value{Type: to, Data: text, IsJSON: true}); err != nil || len(e.Misfits) > 0 {
		return dst, NoFit
	}
	return dst, roundedIf(e.Unmapped.Len() > 0)
}

func (e *Encoder) lenientScalar(dst []byte, t *Type, value []byte) ([]byte, error) {
	switch isText := value[0] == '"'; {
	case t.Kind == String && (value[0] == '{' || value[0] == '['):
		return AppendBytes(dst, value), nil
	case t.UUID && isText:
		return appendUUID(dst, t, value)
	case t.Clock.isTimestamp() && isText:
		family := Local
		if IsInstant(string(value[1 : len(value)-1])) {
			family = Instant
		}
		return e.text(dst, &Type{Kind: Long, Clock: (&Clock{Family: family}).In(time.Microsecond)}, value)
	case t.Kind == Float && isNumber(UnquoteLiteral(value)):
		return e.narrowFloat(dst, t, UnquoteLiteral(value))
	}
	return e.looseScalar(dst, t, value)
}

func appendUUID(dst []byte, t *Type, value []byte) ([]byte, error) {
	out, err := hex.AppendDecode(dst, bytes.ReplaceAll(value[1:len(value)-1], []byte("-"), nil))
	if err != nil || len(out) != len(dst)+t.Size {
		return dst, mismatch(t, value)
	}
	return out, nil
}

// narrowFloat takes a number as exact if the Float prints as it.
func (e *Encoder) narrowFloat(dst []byte, t *Type, number []byte) ([]byte, error) {
	f, err := strconv.ParseFloat(string(number), t.bits())
	if err != nil {
		return dst, mismatch(t, number)
	}
	if !printsAs(f, t.bits(), number) {
		if !isFraction(number) { // a rounded id is another one
			return dst, mismatch(t, number)
		}
		err = e.lose(RoundedNumber, number)
	}
	return appendFloat(dst, t, f), err
}

package datum

import (
	"encoding/binary"
	"math"
	"math/big"
	"strconv"
	"time"
	"unicode/utf8"
)

// Fit says how much of a value another type holds.
type Fit uint8

// The fits.
const (
	Exact Fit = iota
	Rounded
	NoFit
)

// Conversion appends a scalar as a datum of another type. With NoFit, what it appends does not count.
type Conversion func(dst []byte, v Value, to *Type) ([]byte, Fit)

// Copies reports whether every datum of the scalar from is also the same value of to.
func Copies(from, to *Type) bool {
	switch {
	case to.Clock != nil && from.Clock != to.Clock, from.IsDecimal() != to.IsDecimal():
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
	case Copies(from, to):
		return func(dst []byte, v Value, _ *Type) ([]byte, Fit) { return append(dst, v.Data...), Exact }
	case to.Lenient && from.Clock.isTimestamp() && to.Clock.isTimestamp() && from.Kind != String:
		return convertTime
	case to.Lenient && goesByText(from, to):
		return ConvertByText
	case from.Clock != nil && to.Clock != nil && from.Clock.Family != to.Clock.Family:
	case from.Clock != nil && to.Clock != nil && from.isInteger() && to.Kind == Long && from.Clock.Unit == time.Millisecond && to.Clock.Unit == time.Microsecond:
		return millisToMicros
	case to.Clock != nil && (from.Clock != nil || from.Kind == String):
		return convertTime
	case from.isText() && to.isText():
		return convertText
	case numeric && (to.isNumber() || to.Kind == Boolean || to.Numbers != nil):
		return convertNumber
	case to.Lenient:
		return ConvertByText
	}
	return nil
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
	}
	return AppendBytes(dst, v.bytes()), exactIf(to.Kind == Bytes || utf8.Valid(v.bytes()))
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
		n := new(big.Rat).SetFloat64(v.float())
		if n == nil {
			return dst, NoFit
		}
		digits, _ := n.FloatPrec() // all of them: the shortest text is another number
		text = []byte(n.FloatString(digits))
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
		return roundDecimal(dst, text, to)
	}
	if to.isFloat() {
		f, err := strconv.ParseFloat(string(text), to.bits())
		if err != nil {
			return dst, NoFit
		}
		n, _ := new(big.Rat).SetString(string(text)) // it is a number
		return appendFloat(dst, to, f), roundedIf(n.Cmp(new(big.Rat).SetFloat64(f)) != 0)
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

func roundDecimal(dst, text []byte, to *Type) ([]byte, Fit) {
	if out, err := appendDecimal(dst, to, text); err == nil {
		return out, Exact
	}
	if n, ok := new(big.Rat).SetString(string(text)); ok {
		if out, err := appendDecimal(dst, to, []byte(n.FloatString(to.Scale))); err == nil {
			return out, Rounded
		}
	}
	return dst, NoFit
}

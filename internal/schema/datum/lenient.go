package datum

import (
	"bytes"
	"encoding/hex"
	"strconv"
	"time"
)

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

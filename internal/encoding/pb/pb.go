// Package pb reads and writes protobuf messages by field number. The HDFS and HBase
// clients use a few fields of a few dozen messages; code generated from those projects'
// schemas would add tens of thousands of lines.
package pb

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
)

// Message is a parsed message. It refers to the bytes it was parsed from. A getter
// returns the zero value for a field that is absent or has another wire type, and the
// last value of a field that occurs more than once.
type Message struct {
	fields []Field
	err    *error // shared with nested messages
}

// Field has the scalar or the bytes, by its wire type.
type Field struct {
	Number    Number
	delimited bool
	Scalar    uint64
	Bytes     []byte
}

// Parse reads the top level of a message. Nested messages are parsed when they are
// asked for; see [Message.Err].
func Parse(b []byte) (Message, error) {
	m := Message{err: new(error)}.nested(b)
	return m, m.Err()
}

// ParseDelimited reads a message that its length precedes, and returns what follows.
func ParseDelimited(b []byte) (m Message, rest []byte, err error) {
	body, n := protowire.ConsumeBytes(b)
	if n < 0 {
		return Message{}, nil, malformed(n)
	}
	m, err = Parse(body)
	return m, b[n:], err
}

// Err reports a malformed part that a getter of this message or of a nested one has
// met. Such a part reads as empty, so check Err after reading.
func (m Message) Err() error {
	if m.err == nil {
		return nil
	}
	return *m.err
}

func malformed(code int) error {
	return fmt.Errorf("malformed protobuf message: %w", protowire.ParseError(code))
}

func (m Message) nested(b []byte) Message {
	inner := Message{err: m.err}
	for len(b) > 0 {
		f, n := ConsumeField(b)
		if n < 0 {
			*m.err = malformed(n)
			return Message{err: m.err}
		}
		inner.fields = append(inner.fields, f)
		b = b[n:]
	}
	return inner
}

// ConsumeField returns a field and its encoded size, or a negative protowire code.
func ConsumeField(b []byte) (Field, int) {
	number, wireType, tagSize := protowire.ConsumeTag(b)
	if tagSize < 0 {
		return Field{}, tagSize
	}
	f, n := Field{Number: number}, 0
	switch b = b[tagSize:]; wireType {
	case protowire.VarintType:
		f.Scalar, n = protowire.ConsumeVarint(b)
	case protowire.Fixed64Type:
		f.Scalar, n = protowire.ConsumeFixed64(b)
	case protowire.Fixed32Type:
		var v uint32
		v, n = protowire.ConsumeFixed32(b)
		f.Scalar = uint64(v)
	case protowire.BytesType:
		f.delimited = true
		f.Bytes, n = protowire.ConsumeBytes(b)
	default:
		n = protowire.ConsumeFieldValue(number, wireType, b)
	}
	if n < 0 {
		return Field{}, n
	}
	return f, tagSize + n
}

func (m Message) last(number Number) (Field, bool) {
	for i := len(m.fields) - 1; i >= 0; i-- {
		if m.fields[i].Number == number {
			return m.fields[i], true
		}
	}
	return Field{}, false
}

// Has reports whether the field is present.
func (m Message) Has(number Number) bool {
	_, ok := m.last(number)
	return ok
}

// Uint returns an unsigned, enum or fixed-size field.
func (m Message) Uint(number Number) uint64 {
	f, _ := m.last(number)
	return f.Scalar
}

// Int returns an int32 or int64 field.
func (m Message) Int(number Number) int64 { return int64(m.Uint(number)) }

// Sint returns an sint32 or sint64 field.
func (m Message) Sint(number Number) int64 { return protowire.DecodeZigZag(m.Uint(number)) }

// Bool returns a bool field.
func (m Message) Bool(number Number) bool { return m.Uint(number) != 0 }

// Bytes returns a bytes field without copying it.
func (m Message) Bytes(number Number) []byte {
	f, _ := m.last(number)
	return f.Bytes
}

// String returns a string field.
func (m Message) String(number Number) string { return string(m.Bytes(number)) }

// Message returns a nested message.
func (m Message) Message(number Number) Message { return m.nested(m.Bytes(number)) }

// Messages returns a repeated message field.
func (m Message) Messages(number Number) []Message { return repeated(m, number, m.nested) }

// Strings returns a repeated string field.
func (m Message) Strings(number Number) []string {
	return repeated(m, number, func(b []byte) string { return string(b) })
}

func repeated[T any](m Message, number Number, convert func([]byte) T) []T {
	var all []T
	for _, f := range m.fields {
		if f.Number == number && f.delimited {
			all = append(all, convert(f.Bytes))
		}
	}
	return all
}

// Uints returns a repeated varint field, packed or not.
func (m Message) Uints(number Number) []uint64 {
	var all []uint64
	for _, f := range m.fields {
		if f.Number != number {
			continue
		}
		if !f.delimited {
			all = append(all, f.Scalar)
		}
		for b := f.Bytes; len(b) > 0; {
			v, n := protowire.ConsumeVarint(b)
			if n < 0 {
				*m.err = malformed(n)
				return nil
			}
			all, b = append(all, v), b[n:]
		}
	}
	return all
}

// Number is a field number.
type Number = protowire.Number

// Builder is an encoded message. Each method appends a field, as append does, and
// always writes it: proto2 distinguishes a zero value from an absent field.
type Builder []byte

// Uint appends a uint32, uint64 or enum field.
func (b Builder) Uint(field Number, v uint64) Builder {
	return protowire.AppendVarint(protowire.AppendTag(b, field, protowire.VarintType), v)
}

// Int appends an int32 or int64 field.
func (b Builder) Int(field Number, v int64) Builder { return b.Uint(field, uint64(v)) }

// Sint appends an sint32 or sint64 field.
func (b Builder) Sint(field Number, v int64) Builder {
	return b.Uint(field, protowire.EncodeZigZag(v))
}

// Bool appends a bool field.
func (b Builder) Bool(field Number, v bool) Builder { return b.Uint(field, protowire.EncodeBool(v)) }

// Fixed32 appends a fixed32 or sfixed32 field.
func (b Builder) Fixed32(field Number, v uint32) Builder {
	return protowire.AppendFixed32(protowire.AppendTag(b, field, protowire.Fixed32Type), v)
}

// Fixed64 appends a fixed64 or sfixed64 field.
func (b Builder) Fixed64(field Number, v uint64) Builder {
	return protowire.AppendFixed64(protowire.AppendTag(b, field, protowire.Fixed64Type), v)
}

// String appends a string field.
func (b Builder) String(field Number, v string) Builder {
	return protowire.AppendString(protowire.AppendTag(b, field, protowire.BytesType), v)
}

// Bytes appends a bytes field.
func (b Builder) Bytes(field Number, v []byte) Builder {
	return protowire.AppendBytes(protowire.AppendTag(b, field, protowire.BytesType), v)
}

// Message appends a nested message.
func (b Builder) Message(field Number, v Builder) Builder { return b.Bytes(field, v) }

// Delimited appends the length of the message and the message to dst, as Java's
// writeDelimitedTo does.
func (b Builder) Delimited(dst []byte) []byte { return protowire.AppendBytes(dst, b) }

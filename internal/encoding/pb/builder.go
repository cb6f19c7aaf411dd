// Package pb reads and writes protobuf messages by field number. The HDFS and HBase
// clients use a few fields of a few dozen messages; code generated from those projects'
// schemas would add tens of thousands of lines.
package pb

import "google.golang.org/protobuf/encoding/protowire"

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

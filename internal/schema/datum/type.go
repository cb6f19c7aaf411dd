// Package datum is the one form that typed records take in sluice: a Type, and bytes in Avro's
// binary encoding. It checks such a datum, prints it as JSON, makes one of JSON, and converts
// scalars between types. Nothing here builds objects of a record, so memory follows its size.
package datum

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
)

// Kind is how a value is encoded.
type Kind uint8

// Avro's kinds, and two more.
const (
	Null Kind = iota
	Boolean
	Int
	Long
	Float
	Double
	String
	Bytes
	Fixed
	Enum
	Record
	Array
	Map
	Union
	JSON      // any JSON value, encoded as a string of its text
	Reference // a $ref to Items; only in the type of a JSON Value
)

var kindNames = []string{
	"null", "boolean", "int", "long", "float", "double", "string", "bytes", "fixed", "enum", "record", "array", "map", "union", "json", "reference",
}

func (k Kind) String() string { return kindNames[k] }

// MarshalText returns the name that Avro has for k.
func (k Kind) MarshalText() ([]byte, error) { return []byte(k.String()), nil }

// UnmarshalText is the inverse of MarshalText.
func (k *Kind) UnmarshalText(name []byte) error {
	i := slices.Index(kindNames, string(name))
	if i < 0 {
		return fmt.Errorf("unknown type %s", Quote(name))
	}
	*k = Kind(i)
	return nil
}

// Form says that a value means something else than its Kind suggests.
type Form uint8

// The forms.
const (
	Plain           Form = iota
	Inline               // a Record that stands for its first field that is not null, as Protobuf's Struct does
	VariableDecimal      // a Record with the fields scale and value
	Text                 // Bytes that are printed as a string if they are UTF-8, and else with a tag; a String that takes such Bytes
	Base64               // a decimal whose JSON may be its bytes, as Kafka Connect writes it
	Finite               // a Float or Double whose JSON is a number, and never a string such as "NaN"
	Repeated             // an Array or Map that is a repeated field of Protobuf
	Unrounded            // a time into which no finer one is converted
)

// Type is a node of a graph that may have cycles. It does not change once it is in use.
type Type struct {
	Kind Kind
	Form Form
	// Name and Aliases are the full names of a Record, Enum or Fixed. JSON Schema has none.
	Name    string
	Aliases []string

	Size             int // of a Fixed
	Precision, Scale int // see IsDecimal
	// Clock makes a time of an Int or Long that counts its units, of a String in ISO 8601, or of a
	// Record of seconds and nanoseconds.
	Clock *Clock
	// Annotation is a meaning that applies only on request: a name of Kafka Connect's, or a format of JSON Schema.
	Annotation string
	// Inferred says that a JSON Schema does not state this type: it follows from allOf or enum.
	Inferred bool

	Symbols []string         // of Avro's Enum
	Numbers map[int64]string // of Protobuf's Enum, which may hold other numbers too

	Fields     []Field // see SetFields
	PrintOrder []int   // of Fields; nil is their own
	index      map[string]int
	Items      *Type // of an Array, Map or Reference

	Branches []*Type // of a Union, and some that JSON may have; none is a Union
	Tagged   []bool  // which of them are printed as {"TAG": value}

	// Written, if set, is the scalar type of the JSON that an Encoder converts to this one.
	Written *Type
	// Was, if set, is the type that a String has been widened from. A Conversion goes by way of it.
	Was *Type
	// Bounded says that a Conversion to this time gives only counts for which Clock.IsReadable holds.
	Bounded bool
	// Lenient marks the type of a column that somebody else has chosen. It takes whatever spells
	// one of its values, and a timestamp without a zone is in UTC. See convert.go.
	Lenient bool
	// UUID says that the text of a Lenient Fixed is a UUID, and not base64.
	UUID bool
}

// Field is a field of a Record.
type Field struct {
	Name    string
	Aliases []string
	Type    *Type
	Default []byte // JSON as in an Avro schema; nil without one
	Number  int    // in Protobuf; else 0
	ID      int    // Iceberg's field id; 0 without one
	// OmitEmpty leaves a null or an empty list out of JSON.
	OmitEmpty bool
}

// UnknownField holds the bytes of the fields that a Protobuf message does not declare.
const UnknownField = "@unknown"

// SetFields completes a Record, and returns it.
func (t *Type) SetFields(fields ...Field) *Type {
	t.Fields, t.index = fields, make(map[string]int, len(fields))
	for i, f := range fields {
		for _, alias := range f.Aliases {
			if _, taken := t.index[alias]; !taken {
				t.index[alias] = i
			}
		}
		t.index[f.Name] = i
	}
	return t
}

// FieldType returns the type of a field by its name or alias, or nil.
func (t *Type) FieldType(name string) *Type {
	if i, ok := t.index[name]; ok {
		return t.Fields[i].Type
	}
	return nil
}

// RecordOf returns a Record without a name.
func RecordOf(fields ...Field) *Type { return (&Type{Kind: Record}).SetFields(fields...) }

// UnionOf returns a Union in which the branches that look alike in JSON are tagged.
func UnionOf(branches ...*Type) *Type {
	t, alike := &Type{Kind: Union, Branches: branches}, map[Kind]int{}
	for _, b := range branches {
		alike[b.JSONKind()]++
	}
	for _, b := range branches {
		t.Tagged = append(t.Tagged, alike[b.JSONKind()] > 1)
	}
	return t
}

// The encoded branches of what Nullable returns.
const (
	NullBranch  = 0
	ValueBranch = 2
)

var null = &Type{Kind: Null}

// Nullable returns the Union of null and t.
func Nullable(t *Type) *Type { return UnionOf(null, t) }

// Alternatives returns the types besides null that a value of t can have, and whether it can be null.
func (t *Type) Alternatives() (types []*Type, nullable bool) {
	branches := t.Branches
	if t.Kind != Union {
		branches = []*Type{t}
	}
	for _, b := range branches {
		if b.Kind != Null {
			types = append(types, b.Target())
		}
	}
	return types, len(types) < len(branches)
}

// Target follows references, which form no cycle by themselves.
func (t *Type) Target() *Type {
	for t.Kind == Reference {
		t = t.Items
	}
	return t
}

// Tag names t as a branch of a Union.
func (t *Type) Tag() string { return cmp.Or(t.Name, t.Kind.String()) }

// IsDecimal reports whether t is an integer in two's complement with Scale digits after the point.
func (t *Type) IsDecimal() bool { return t.Precision > 0 && (t.Kind == Bytes || t.Kind == Fixed) }

// IsScalar reports whether t is one value for Convert.
func (t *Type) IsScalar() bool {
	return Null < t.Kind && t.Kind < Record || t.Clock != nil || t.Form == VariableDecimal
}

// JSONKind is what t looks like in JSON: Null, Boolean, Double, String, Record or Array.
func (t *Type) JSONKind() Kind {
	switch {
	case t.Clock != nil && t.Clock.Family != TimeOfDay:
		return String
	case t.isNumber():
		return Double
	case t.isText():
		return String
	case t.Kind == Map:
		return Record
	}
	return t.Kind
}

func (t *Type) isInteger() bool { return t.Kind == Int || t.Kind == Long }
func (t *Type) isFloat() bool   { return t.Kind == Float || t.Kind == Double }

func (t *Type) isNumber() bool {
	return t.isInteger() || t.isFloat() || t.IsDecimal() || t.Form == VariableDecimal
}

func (t *Type) isText() bool { return String <= t.Kind && t.Kind <= Enum && !t.IsDecimal() }

func (t *Type) symbol(n int64) string {
	if t.Numbers == nil {
		return t.Symbols[n]
	}
	if name, ok := t.Numbers[n]; ok {
		return name
	}
	return strconv.FormatInt(n, 10)
}

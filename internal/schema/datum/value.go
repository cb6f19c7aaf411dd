package datum

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"unsafe"

	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
)

// Value is a record or a part of one. Data is exactly one well-formed datum of Type or, with
// IsJSON, one JSON value without space around it. Methods rely on that and check nothing.
type Value struct {
	Type   *Type
	Data   []byte
	IsJSON bool
}

// Any is the type of JSON that no schema describes.
var Any = &Type{Kind: JSON}

// Cut splits the datum of t off the start of data.
func Cut(t *Type, data []byte) (first, rest []byte) {
	rest = skip(t, data)
	return data[:len(data)-len(rest)], rest
}

func skip(t *Type, data []byte) []byte {
	switch t.Kind {
	case Boolean:
		return data[1:]
	case Int, Long, Enum:
		for data[0] >= 0x80 {
			data = data[1:]
		}
		return data[1:]
	case Float:
		return data[4:]
	case Double:
		return data[8:]
	case Fixed:
		return data[t.Size:]
	case String, Bytes, JSON:
		_, data = cutBytes(data)
	case Union:
		i, rest := CutLong(data)
		return skip(t.Branches[i], rest)
	case Record:
		for i := range t.Fields {
			data = skip(t.Fields[i].Type, data)
		}
	case Array, Map:
		items := ItemsOf(t, data)
		for items.Next() {
		}
		return items.rest
	}
	return data
}

// CutLong splits an integer, or the branch of a union, off the start of data.
func CutLong(data []byte) (n int64, rest []byte) {
	n, size := binary.Varint(data)
	return n, data[size:]
}

func cutBytes(data []byte) (content, rest []byte) {
	size, data := CutLong(data)
	return data[:size], data[size:]
}

// Items steps through an Array or Map.
type Items struct {
	Key, Data []byte // of the current item

	of    *Type
	entry []byte // from the current item's start on
	rest  []byte
	left  int64 // in the block
}

// ItemsOf stands before the first item of the datum at the start of data.
func ItemsOf(t *Type, data []byte) Items { return Items{of: t, rest: data} }

// Next moves to the next item. It must not be called again once it is false.
func (it *Items) Next() bool {
	if it.left == 0 {
		if it.left, it.rest = CutLong(it.rest); it.left == 0 {
			return false
		} else if it.left < 0 {
			it.left = -it.left
			_, it.rest = CutLong(it.rest) // the block's size
		}
	}
	if it.entry = it.rest; it.of.Kind == Map {
		it.Key, it.rest = cutBytes(it.rest)
	}
	it.Data, it.rest = Cut(it.of.Items, it.rest)
	it.left--
	return true
}

// EndItems makes an Array or Map of the count items that begin at dst[start].
func EndItems(dst []byte, start, count int) []byte {
	if count > 0 {
		var room [binary.MaxVarintLen64]byte
		dst = slices.Insert(dst, start, binary.AppendVarint(room[:0], int64(count))...)
	}
	return append(dst, 0)
}

// AppendBytes appends the datum of a String or Bytes.
func AppendBytes[T string | []byte](dst []byte, v T) []byte {
	return append(binary.AppendVarint(dst, int64(len(v))), v...)
}

// AppendNullable appends the datum of a Nullable String or Bytes.
func AppendNullable(dst, value []byte, present bool) []byte {
	if !present {
		return append(dst, NullBranch)
	}
	return AppendBytes(append(dst, ValueBranch), value)
}

// AppendBool appends the datum of a Boolean.
func AppendBool(dst []byte, v bool) []byte {
	if v {
		return append(dst, 1)
	}
	return append(dst, 0)
}

func appendFloat(dst []byte, t *Type, v float64) []byte {
	if t.Kind == Float {
		return binary.LittleEndian.AppendUint32(dst, math.Float32bits(float32(v)))
	}
	return binary.LittleEndian.AppendUint64(dst, math.Float64bits(v))
}

// bits is the size of a Float or Double.
func (t *Type) bits() int { return 32 << (t.Kind - Float) }

func (v Value) float() float64 {
	if v.Type.Kind == Float {
		return float64(math.Float32frombits(binary.LittleEndian.Uint32(v.Data)))
	}
	return math.Float64frombits(binary.LittleEndian.Uint64(v.Data))
}

// long returns a Boolean, Int, Long or the number of an Enum.
func (v Value) long() int64 {
	if v.Type.Kind == Boolean {
		return int64(v.Data[0])
	}
	n, _ := CutLong(v.Data)
	return n
}

// Content returns the bytes of a String, Bytes or Fixed that is not JSON.
func (v Value) Content() []byte { return v.bytes() }

// bytes returns the content of a String, Bytes or Fixed.
func (v Value) bytes() []byte {
	if v.Type.Kind == Fixed {
		return v.Data
	}
	content, _ := cutBytes(v.Data)
	return content
}

// Branch returns v with the type that it has within a union.
func (v Value) Branch() Value {
	if v.Type.Kind == Union {
		i := int64(len(v.Type.Branches) - 1) // the unions of JSON come from Nullable
		if !v.IsJSON {
			i, v.Data = CutLong(v.Data)
		}
		v.Type = v.Type.Branches[i]
	}
	return v
}

// IsNull reports whether v is null.
func (v Value) IsNull() bool {
	if v.IsJSON {
		return v.Data[0] == 'n'
	}
	return v.Branch().Type.Kind == Null
}

// inlined returns what a Record of the form Inline stands for.
func (v Value) inlined() Value {
	rest := v.Data
	for _, f := range v.Type.Fields {
		field := Value{Type: f.Type}
		if field.Data, rest = Cut(f.Type, rest); !field.IsNull() {
			return field.Branch()
		}
	}
	return Value{Type: null}
}

// Member returns a field by its name or alias, an entry of a map, or a union's branch by its tag.
func (v Value) Member(name string) (member Value, found bool) {
	union := v.Type
	v = v.Branch()
	switch t := v.Type; {
	case v.IsJSON:
		return v.jsonMember(name)
	case union.Kind == Union && t.Tag() == name && union.Tagged[slices.Index(union.Branches, t)]:
		return v, true
	case t.Form == Inline:
		return v.inlined().Member(name)
	case t.Kind == Map:
		for items := ItemsOf(t, v.Data); items.Next(); {
			if string(items.Key) == name {
				member, found = Value{Type: t.Items, Data: items.Data}, true
			}
		}
	case t.Kind == Record:
		var at int
		at, found = t.index[name]
		for i := 0; found && i <= at; i++ {
			member.Type = t.Fields[i].Type
			member.Data, v.Data = Cut(member.Type, v.Data)
		}
	}
	return member, found
}

func (v Value) jsonMember(name string) (member Value, found bool) {
	if v.Data[0] != '{' {
		return member, false
	}
	if member.Type, member.IsJSON = v.Type.Target().FieldType(name), true; member.Type == nil {
		member.Type = Any
	}
	c := jsonscan.Open(v.Data)
	for key := c.Next(); key != nil; key = c.Next() {
		value := c.Next()
		if text, err := unquote(key); err == nil && string(text) == name {
			member.Data = value
		}
	}
	return member, member.Data != nil
}

// Members yields the fields of a record or the members of a JSON object, in one pass, and nothing for
// other values. A name must not be written to.
func (v Value) Members(yield func(name []byte, member Value) bool) {
	v = v.Branch()
	t := v.Type.Target()
	switch {
	case v.IsJSON && v.Data[0] == '{':
		c := jsonscan.Open(v.Data)
		for key := c.Next(); key != nil; key = c.Next() {
			name, _ := unquote(key) // one that is not UTF-8 is empty
			if !yield(name, Value{Type: cmp.Or(t.FieldType(string(name)), Any), Data: c.Next(), IsJSON: true}) {
				return
			}
		}
	case !v.IsJSON && t.Kind == Record:
		for i := range t.Fields {
			member := Value{Type: t.Fields[i].Type}
			member.Data, v.Data = Cut(member.Type, v.Data)
			name := t.Fields[i].Name
			if !yield(unsafe.Slice(unsafe.StringData(name), len(name)), member) {
				return
			}
		}
	}
}

// Item returns an item of an array.
func (v Value) Item(index int) (_ Value, found bool) {
	v = v.Branch()
	switch t := v.Type.Target(); {
	case v.IsJSON && v.Data[0] == '[':
		c := jsonscan.Open(v.Data)
		for item := c.Next(); item != nil; item = c.Next() {
			if index--; index < 0 {
				return Value{Type: cmp.Or(t.Items, Any), Data: item, IsJSON: true}, true
			}
		}
	case v.IsJSON:
	case t.Form == Inline:
		return v.inlined().Item(index)
	case t.Kind == Array:
		for items := ItemsOf(t, v.Data); items.Next(); {
			if index--; index < 0 {
				return Value{Type: t.Items, Data: items.Data}, true
			}
		}
	}
	return Value{}, false
}

// Interpreted returns JSON that counts time or encodes a decimal as a datum, which prints as what it means.
func (v Value) Interpreted() Value {
	if t := v.Branch().Type.Target(); v.IsJSON && (t.Clock != nil || t.IsDecimal() || t.Form == VariableDecimal) {
		if data, err := new(Encoder).Append(nil, Value{Type: t, Data: v.Data, IsJSON: true}); err == nil {
			return Value{Type: t, Data: data}
		}
	}
	return v
}

// GrowthFactor times its size is the memory that callers reserve for reading or printing a record.
const GrowthFactor = 32

// outsized is held for the one output in the process that outgrows that: defaults and names can
// make MaxBytes of a few kilobytes. Its holder waits for nothing.
var outsized = make(chan struct{}, 1)

// Growth watches one output. End must follow.
type Growth struct {
	reserved int
	held     bool
}

// GrowthOf begins to watch the output of an input of that size.
func GrowthOf(size int) Growth { return Growth{reserved: 64<<10 + GrowthFactor/4*size} } // append copies as it grows

// Fits reports whether the output is within MaxBytes. It may wait for another to end.
func (g *Growth) Fits(size int) bool {
	if size > g.reserved && !g.held {
		outsized <- struct{}{}
		g.held = true
	}
	return size <= MaxBytes
}

// End says that the output is complete.
func (g *Growth) End() {
	if g.held {
		<-outsized
	}
}

package formats

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"strings"
	"sync"

	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/sluicehq/sluice/internal/schema/datum"
)

// wireMessage is what a protoReader needs of a descriptor, whose methods are slow.
type wireMessage struct {
	descriptor protoreflect.MessageDescriptor
	typ        *datum.Type
	fields     []wireField // the declared ones, and then the extensions
	byNumber   map[protowire.Number]int
	oneofs     int
	// keepsUnknown says that datum.UnknownField follows the fields.
	keepsUnknown bool
	// asText says that the datum is the string of Protobuf's JSON mapping.
	asText bool
}

type wireField struct {
	name    string
	number  protowire.Number
	kind    protoreflect.Kind
	wire    protowire.Type
	typ     *datum.Type
	message *wireMessage // of a message, a group or a map's entries
	oneof   int          // its index, or -1
	absent  []byte       // the datum if it is not on the wire

	required, mustBeUTF8 bool
}

// protoTypes builds the messages of one schema as records name them.
type protoTypes struct {
	ready sync.Map // of complete messages, by descriptor

	mu         sync.Mutex
	messages   map[protoreflect.FullName]*wireMessage
	enums      map[protoreflect.FullName]*datum.Type
	extensions map[protoreflect.FullName][]protoreflect.FieldDescriptor // by the message that they extend
}

func (b *protoTypes) root(file protoreflect.FileDescriptor, d protoreflect.MessageDescriptor) *wireMessage {
	if m, ok := b.ready.Load(d); ok {
		return m.(*wireMessage)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.messages == nil {
		b.messages, b.enums = map[protoreflect.FullName]*wireMessage{}, map[protoreflect.FullName]*datum.Type{}
		b.extensions = map[protoreflect.FullName][]protoreflect.FieldDescriptor{}
		b.findExtensions(file, map[string]bool{})
	}
	m := b.message(d)
	b.ready.Store(d, m)
	return m
}

// allMessages returns the union of a file's messages.
func allMessages(file protoreflect.FileDescriptor) *datum.Type {
	var b protoTypes
	var types []*datum.Type
	_ = walk.Descriptors(file, func(d protoreflect.Descriptor) error { // it fails only if this does
		if m, ok := d.(protoreflect.MessageDescriptor); ok && !m.IsMapEntry() {
			types = append(types, b.root(file, m).typ)
		}
		return nil
	})
	return datum.UnionOf(types...)
}

func (b *protoTypes) findExtensions(file protoreflect.FileDescriptor, seen map[string]bool) {
	if seen[file.Path()] {
		return
	}
	seen[file.Path()] = true
	_ = walk.Descriptors(file, func(d protoreflect.Descriptor) error { // it fails only if this does
		if f, ok := d.(protoreflect.FieldDescriptor); ok && f.IsExtension() {
			extended := f.ContainingMessage().FullName()
			b.extensions[extended] = append(b.extensions[extended], f)
		}
		return nil
	})
	for i := range file.Imports().Len() {
		b.findExtensions(file.Imports().Get(i).FileDescriptor, seen)
	}
}

func (b *protoTypes) message(d protoreflect.MessageDescriptor) *wireMessage {
	if m := b.messages[d.FullName()]; m != nil {
		return m
	}
	t := &datum.Type{Kind: datum.Record, Name: string(d.FullName())}
	m := &wireMessage{descriptor: d, typ: t, byNumber: map[protowire.Number]int{}, oneofs: d.Oneofs().Len()}
	b.messages[d.FullName()] = m
	var fields []datum.Field
	for i, from := range b.fieldsOf(d) {
		f := b.field(from)
		m.fields, m.byNumber[f.number] = append(m.fields, f), i
		fields = append(fields, datum.Field{Name: f.name, Type: f.typ, Number: int(f.number), OmitEmpty: from.IsExtension()})
	}
	switch wellKnown(d) {
	case "":
		if m.keepsUnknown = !d.IsMapEntry(); m.keepsUnknown {
			fields = append(fields, datum.Field{Name: datum.UnknownField, Type: datum.Nullable(protoScalars[protoreflect.BytesKind].typ), OmitEmpty: true})
		}
	case wrapper:
		m.typ = fields[0].Type
	case "Timestamp":
		t.Clock = datum.ClockNamed("timestamp-nanos")
	case "Duration", "FieldMask":
		m.typ, m.asText = protoScalars[protoreflect.StringKind].typ, true
	default:
		t.Form = datum.Inline
	}
	t.SetFields(fields...)
	return m
}

func (b *protoTypes) fieldsOf(d protoreflect.MessageDescriptor) (fields []protoreflect.FieldDescriptor) {
	for i := range d.Fields().Len() {
		fields = append(fields, d.Fields().Get(i))
	}
	if d.IsMapEntry() {
		slices.SortFunc(fields, func(a, b protoreflect.FieldDescriptor) int { return cmp.Compare(a.Number(), b.Number()) })
		return fields
	}
	return append(fields, b.extensions[d.FullName()]...)
}

const wrapper = "wrapper"

// wellKnown returns the name of a standard message with a JSON form of its own, wrapper, or "".
func wellKnown(m protoreflect.MessageDescriptor) string {
	name, ok := strings.CutPrefix(string(m.FullName()), "google.protobuf.")
	if !ok {
		return ""
	}
	switch standard, _ := protoregistry.GlobalFiles.FindDescriptorByName(m.FullName()); {
	case standard == nil || standard.ParentFile().Path() != m.ParentFile().Path():
		return ""
	case slices.Contains([]string{"Timestamp", "Duration", "FieldMask", "Struct", "Value", "ListValue"}, name):
		return name
	case m.ParentFile().Path() == "google/protobuf/wrappers.proto":
		return wrapper
	}
	return ""
}

var protoScalars = map[protoreflect.Kind]struct {
	wire protowire.Type
	typ  *datum.Type
}{
	protoreflect.BoolKind:     {protowire.VarintType, &datum.Type{Kind: datum.Boolean}},
	protoreflect.Int32Kind:    {protowire.VarintType, &datum.Type{Kind: datum.Int}},
	protoreflect.Sint32Kind:   {protowire.VarintType, &datum.Type{Kind: datum.Int}},
	protoreflect.Uint32Kind:   {protowire.VarintType, &datum.Type{Kind: datum.Long}},
	protoreflect.Int64Kind:    {protowire.VarintType, &datum.Type{Kind: datum.Long}},
	protoreflect.Sint64Kind:   {protowire.VarintType, &datum.Type{Kind: datum.Long}},
	protoreflect.Uint64Kind:   {protowire.VarintType, &datum.Type{Kind: datum.Bytes, Precision: 20}},
	protoreflect.Sfixed32Kind: {protowire.Fixed32Type, &datum.Type{Kind: datum.Int}},
	protoreflect.Fixed32Kind:  {protowire.Fixed32Type, &datum.Type{Kind: datum.Long}},
	protoreflect.FloatKind:    {protowire.Fixed32Type, &datum.Type{Kind: datum.Float}},
	protoreflect.Sfixed64Kind: {protowire.Fixed64Type, &datum.Type{Kind: datum.Long}},
	protoreflect.Fixed64Kind:  {protowire.Fixed64Type, &datum.Type{Kind: datum.Bytes, Precision: 20}},
	protoreflect.DoubleKind:   {protowire.Fixed64Type, &datum.Type{Kind: datum.Double}},
	protoreflect.StringKind:   {protowire.BytesType, &datum.Type{Kind: datum.String}},
	protoreflect.BytesKind:    {protowire.BytesType, &datum.Type{Kind: datum.Bytes}},
	protoreflect.EnumKind:     {wire: protowire.VarintType},
	protoreflect.MessageKind:  {wire: protowire.BytesType},
	protoreflect.GroupKind:    {wire: protowire.StartGroupType},
}

func (b *protoTypes) field(d protoreflect.FieldDescriptor) wireField {
	f := wireField{
		name: string(d.Name()), number: d.Number(), kind: d.Kind(), wire: protoScalars[d.Kind()].wire, oneof: -1, absent: []byte{0},
		required: d.Cardinality() == protoreflect.Required, mustBeUTF8: d.Syntax() != protoreflect.Proto2,
	}
	if d.IsExtension() {
		f.name = "[" + string(d.FullName()) + "]"
	} else if d.ContainingOneof() != nil {
		f.oneof = d.ContainingOneof().Index()
	}
	if d.Message() != nil {
		f.message = b.message(d.Message())
	}
	switch inEntry := d.ContainingMessage().IsMapEntry(); {
	case d.IsMap():
		f.typ = &datum.Type{Kind: datum.Map, Form: datum.Repeated, Items: b.valueType(d.MapValue())}
	case d.IsList():
		f.typ = &datum.Type{Kind: datum.Array, Form: datum.Repeated, Items: b.valueType(d)}
	case !inEntry && d.HasPresence() && (!d.HasDefault() || f.oneof >= 0 || d.IsExtension()):
		f.typ = datum.Nullable(b.valueType(d))
	default:
		f.typ, f.absent = b.valueType(d), protoDefault(d)
	}
	return f
}

func (b *protoTypes) valueType(d protoreflect.FieldDescriptor) *datum.Type {
	switch {
	case d.Message() != nil:
		return b.message(d.Message()).typ
	case d.Enum() == nil:
		return protoScalars[d.Kind()].typ
	case wellKnown(d.ContainingMessage()) == "Value":
		return &datum.Type{Kind: datum.Null}
	}
	name, values := d.Enum().FullName(), d.Enum().Values()
	if b.enums[name] == nil {
		t := &datum.Type{Kind: datum.Enum, Name: string(name), Numbers: map[int64]string{}}
		for i := values.Len() - 1; i >= 0; i-- { // of aliases the first counts
			t.Numbers[int64(values.Get(i).Number())] = string(values.Get(i).Name())
		}
		b.enums[name] = t
	}
	return b.enums[name]
}

// protoDefault returns the datum of a scalar that is not set, and nil for a message.
func protoDefault(d protoreflect.FieldDescriptor) []byte {
	if d.Message() != nil {
		return nil
	}
	switch v := d.Default(); value := v.Interface().(type) {
	case bool:
		return datum.AppendBool(nil, value)
	case protoreflect.EnumNumber:
		return binary.AppendVarint(nil, int64(value))
	case int32, int64:
		return binary.AppendVarint(nil, v.Int())
	case uint32, uint64:
		return appendProtoNumber(nil, d.Kind(), v.Uint())
	case float32:
		return appendProtoNumber(nil, d.Kind(), uint64(math.Float32bits(value)))
	case float64:
		return appendProtoNumber(nil, d.Kind(), math.Float64bits(value))
	case string:
		return datum.AppendBytes(nil, strings.ToValidUTF8(value, "\uFFFD"))
	default:
		return datum.AppendBytes(nil, v.Bytes())
	}
}

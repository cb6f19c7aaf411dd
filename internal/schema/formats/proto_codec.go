package formats

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/task"
)

func (s *protoSchema) unmarshal(payload []byte) (*dynamicpb.Message, error) {
	descriptor, payload, err := s.messageOf(payload)
	switch {
	case err != nil:
		return nil, err
	case len(payload) > schema.MaxJSONBytes:
		return nil, errTooLarge
	case countValues(descriptor, payload, 0) > maxValues:
		return nil, errTooMany
	}
	m := dynamicpb.NewMessage(descriptor)
	return m, task.Try(func() error { return proto.UnmarshalOptions{RecursionLimit: schema.MaxDepth}.Unmarshal(payload, m) })
}

// countValues bounds what unmarshalling allocates, since two bytes can be a whole message.
// It stops where unmarshalling fails.
func countValues(m protoreflect.MessageDescriptor, data []byte, depth int) (count int) {
	for len(data) > 0 && depth <= 2*schema.MaxDepth && count <= maxValues {
		number, wire, size := protowire.ConsumeField(data)
		if size < 0 {
			break
		}
		_, _, tag := protowire.ConsumeTag(data)
		inner := data[tag:size]
		if data = data[size:]; wire == protowire.BytesType {
			inner, _ = protowire.ConsumeBytes(inner)
		}
		count++
		switch f := m.Fields().ByNumber(number); {
		case f == nil, f.Kind() == protoreflect.StringKind, f.Kind() == protoreflect.BytesKind:
		case f.Message() != nil:
			count += countValues(f.Message(), inner, depth+1)
		case wire == protowire.BytesType: // packed numbers, which are far smaller than messages
			count += len(inner) / 8
		}
	}
	return count
}

func (s *protoSchema) Validate(payload []byte) error {
	_, err := s.unmarshal(payload)
	return err
}

// Decode differs from Protobuf's JSON mapping for the sake of filters: 64-bit integers are
// numbers, fields have their declared names, and those that are not set are there too.
func (s *protoSchema) Decode(payload []byte) ([]byte, error) {
	m, err := s.unmarshal(payload)
	if err != nil {
		return nil, err
	}
	return appendMessage(nil, m)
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

func appendMessage(dst []byte, m protoreflect.Message) (_ []byte, err error) {
	fields := m.Descriptor().Fields()
	if known := wellKnown(m.Descriptor()); known == wrapper {
		return appendField(dst, m, fields.Get(0))
	} else if known != "" {
		text, err := protojson.Marshal(m.Interface())
		out := bytes.NewBuffer(dst)
		if err == nil {
			err = json.Compact(out, text)
		}
		return out.Bytes(), err
	}
	dst = append(dst, '{')
	for i := range fields.Len() {
		f := fields.Get(i)
		if dst, err = appendField(appendName(dst, string(f.Name())), m, f); err != nil {
			return nil, inField(string(f.Name()), err)
		}
	}
	if unknown := m.GetUnknown(); len(unknown) > 0 {
		dst = appendBase64(appendName(dst, "@unknown"), unknown)
	}
	return append(dst, '}'), nil
}

func sortedKeys(m protoreflect.Map) (keys []protoreflect.MapKey) {
	for key := range m.Range {
		keys = append(keys, key)
	}
	slices.SortFunc(keys, func(a, b protoreflect.MapKey) int { return strings.Compare(a.String(), b.String()) })
	return keys
}

func appendField(dst []byte, m protoreflect.Message, f protoreflect.FieldDescriptor) (_ []byte, err error) {
	switch {
	case f.IsMap():
		dst = append(dst, '{')
		entries := m.Get(f).Map()
		for _, key := range sortedKeys(entries) {
			if dst, err = appendValue(appendName(dst, key.String()), f.MapValue(), entries.Get(key)); err != nil {
				return nil, err
			}
		}
		return append(dst, '}'), nil
	case f.IsList():
		dst = append(dst, '[')
		for list, i := m.Get(f).List(), 0; i < list.Len() && err == nil; i++ {
			dst, err = appendValue(appendComma(dst), f, list.Get(i))
		}
		return append(dst, ']'), err
	case f.HasPresence() && !m.Has(f) && (!f.HasDefault() || f.ContainingOneof() != nil):
		return append(dst, "null"...), nil
	}
	return appendValue(dst, f, m.Get(f))
}

func enumName(f protoreflect.FieldDescriptor, number protoreflect.EnumNumber) string {
	if v := f.Enum().Values().ByNumber(number); v != nil {
		return string(v.Name())
	}
	return fmt.Sprint(number)
}

func appendValue(dst []byte, f protoreflect.FieldDescriptor, value protoreflect.Value) ([]byte, error) {
	if len(dst) > schema.MaxJSONBytes {
		return nil, errTooLarge
	}
	switch v := value.Interface().(type) {
	case protoreflect.Message:
		return appendMessage(dst, v)
	case protoreflect.EnumNumber:
		return appendString(dst, enumName(f, v)), nil
	case string:
		if !utf8.ValidString(v) {
			return nil, errNotUTF8
		}
		return appendString(dst, v), nil
	case []byte:
		return appendBase64(dst, v), nil
	case float32:
		return appendFloat(dst, float64(v), 32), nil
	case float64:
		return appendFloat(dst, v, 64), nil
	default:
		return fmt.Append(dst, v), nil
	}
}

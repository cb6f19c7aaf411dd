package formats

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/bufbuild/protocompile/ast"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// protoOptions is any of the options messages, perhaps nil.
type protoOptions interface {
	proto.Message
	GetUninterpretedOption() []*descriptorpb.UninterpretedOption
}

func (p protoPrinter) statements(o protoOptions) []string {
	lines := p.options(o)
	for i, line := range lines {
		lines[i] = "option " + line + ";"
	}
	return lines
}

func bracketed(options []string) string {
	switch len(options) {
	case 0:
		return ""
	case 1:
		return " [" + options[0] + "]"
	}
	return " " + listed("[", options, "]")
}

func listed(open string, items []string, end string) string {
	if len(items) == 0 {
		return open + end
	}
	return open + "\n" + indent(strings.Join(items, ",\n")) + "\n" + end
}

// options returns each as "name = value". Those of source are still uninterpreted.
func (p protoPrinter) options(o protoOptions) []string {
	lines := assignments(o.ProtoReflect(), "(%s)", " = ")
	for _, u := range o.GetUninterpretedOption() {
		var name []string
		for _, part := range u.Name {
			if part.GetIsExtension() {
				name = append(name, "("+part.GetNamePart()+")")
			} else {
				name = append(name, part.GetNamePart())
			}
		}
		lines = append(lines, strings.Join(name, ".")+" = "+p.uninterpreted(u))
	}
	if p.normalize { // by name alone: the values of a repeated option keep their order
		slices.SortStableFunc(lines, func(a, b string) int {
			return strings.Compare(a[:strings.Index(a, " = ")], b[:strings.Index(b, " = ")])
		})
	}
	return lines
}

func (p protoPrinter) uninterpreted(u *descriptorpb.UninterpretedOption) string {
	switch {
	case p.source != nil:
		return p.literal(p.source.OptionNode(u).GetValue())
	case u.AggregateValue != nil:
		return "{ " + u.GetAggregateValue() + " }"
	case u.IdentifierValue != nil:
		return u.GetIdentifierValue()
	case u.PositiveIntValue != nil:
		return fmt.Sprint(u.GetPositiveIntValue())
	case u.NegativeIntValue != nil:
		return fmt.Sprint(u.GetNegativeIntValue())
	case u.DoubleValue != nil:
		return protoNumber(u.GetDoubleValue())
	}
	return strconv.Quote(string(u.StringValue))
}

func protoNumber(v any) string { return strings.TrimPrefix(strings.ToLower(fmt.Sprint(v)), "+") }

func (p protoPrinter) literal(node ast.ValueNode) string {
	var items []string
	switch v := node.Value().(type) {
	case string:
		return strconv.Quote(v)
	case []ast.ValueNode:
		for _, item := range v {
			items = append(items, p.literal(item))
		}
		return listed("[", items, "]")
	case []*ast.MessageFieldNode:
		for _, f := range v {
			items = append(items, f.Name.Value()+": "+p.literal(f.Val))
		}
		return listed("{", items, "}")
	}
	return p.source.AST().NodeInfo(node).RawText()
}

// assignments prints the fields that are set in m, a repeated one once for each value.
func assignments(m protoreflect.Message, extensionFormat, sign string) (lines []string) {
	var fields []protoreflect.FieldDescriptor
	for f := range m.Range {
		if f.Name() != "uninterpreted_option" {
			fields = append(fields, f)
		}
	}
	slices.SortFunc(fields, func(a, b protoreflect.FieldDescriptor) int { return cmp.Compare(a.Number(), b.Number()) })
	for _, f := range fields {
		name := f.TextName()
		if f.IsExtension() {
			name = fmt.Sprintf(extensionFormat, f.FullName())
		}
		switch v := m.Get(f); {
		case f.IsMap():
			for _, key := range sortedKeys(v.Map()) {
				entry := []string{"key: " + optionValue(f.MapKey(), key.Value()), "value: " + optionValue(f.MapValue(), v.Map().Get(key))}
				lines = append(lines, name+sign+listed("{", entry, "}"))
			}
		case f.IsList():
			for i := range v.List().Len() {
				lines = append(lines, name+sign+optionValue(f, v.List().Get(i)))
			}
		default:
			lines = append(lines, name+sign+optionValue(f, v))
		}
	}
	return lines
}

func optionValue(f protoreflect.FieldDescriptor, value protoreflect.Value) string {
	switch v := value.Interface().(type) {
	case protoreflect.Message:
		return listed("{", assignments(v, "[%s]", ": "), "}")
	case protoreflect.EnumNumber:
		return enumName(f, v)
	case string, []byte:
		return fmt.Sprintf("%q", v)
	default:
		return protoNumber(v)
	}
}

func sortedKeys(m protoreflect.Map) (keys []protoreflect.MapKey) {
	for key := range m.Range {
		keys = append(keys, key)
	}
	slices.SortFunc(keys, func(a, b protoreflect.MapKey) int { return strings.Compare(a.String(), b.String()) })
	return keys
}

func enumName(f protoreflect.FieldDescriptor, number protoreflect.EnumNumber) string {
	if v := f.Enum().Values().ByNumber(number); v != nil {
		return string(v.Name())
	}
	return fmt.Sprint(number)
}

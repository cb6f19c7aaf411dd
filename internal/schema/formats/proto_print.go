package formats

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode"

	"github.com/bufbuild/protocompile/parser"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/descriptorpb"
)

type (
	protoMessage = descriptorpb.DescriptorProto
	protoField   = descriptorpb.FieldDescriptorProto
)

// protoPrinter lays a file out as Confluent's registry stores it: without comments, and
// with declarations grouped by kind. It keeps the order of messages, which records depend on.
type protoPrinter struct {
	file      *descriptorpb.FileDescriptorProto
	source    parser.Result // nil for a descriptor
	normalize bool
}

// block is head with sections in braces. The empty lines of a nested block are indented too.
func block(head string, sections ...[]string) string {
	var out strings.Builder
	for _, section := range sections {
		if len(section) > 0 {
			out.WriteString("\n" + indent(strings.Join(section, "\n")) + "\n")
		}
	}
	return head + " {" + out.String() + "}"
}

func indent(text string) string { return "  " + strings.ReplaceAll(text, "\n", "\n  ") }

func (p protoPrinter) sort(lines []string) []string {
	if p.normalize {
		slices.Sort(lines)
	}
	return lines
}

func (p protoPrinter) print() string {
	f, out := p.file, ""
	if p.source == nil || p.source.AST().Syntax != nil {
		out = fmt.Sprintf("syntax = %q;\n", cmp.Or(f.GetSyntax(), "proto2"))
	}
	if f.GetPackage() != "" {
		out += "package " + f.GetPackage() + ";\n"
	}
	var imports, public, services []string
	for i, path := range f.Dependency {
		if slices.Contains(f.PublicDependency, int32(i)) {
			public = append(public, fmt.Sprintf("import public %q;", path))
		} else {
			imports = append(imports, fmt.Sprintf("import %q;", path))
		}
	}
	for _, s := range f.Service {
		services = append(services, p.service(s))
	}
	in := newProtoScope(f.MessageType)
	extends := p.extends(f.Extension, in)
	for _, section := range [][]string{append(p.sort(imports), p.sort(public)...), p.statements(f.Options), p.types(f.MessageType, f.EnumType, in), extends, services} {
		if len(section) > 0 {
			out += "\n" + strings.Join(section, "\n") + "\n"
		}
	}
	return out
}

// protoScope has the messages of a file or message, less those that were printed as a map or group.
type protoScope map[string]*protoMessage

func newProtoScope(messages []*protoMessage) protoScope {
	in := protoScope{}
	for _, m := range messages {
		in[m.GetName()] = m
	}
	return in
}

func (p protoPrinter) types(messages []*protoMessage, enums []*descriptorpb.EnumDescriptorProto, in protoScope) (out []string) {
	for _, m := range messages {
		if in[m.GetName()] != nil {
			out = append(out, p.message("message "+m.GetName(), m))
		}
	}
	for _, e := range enums {
		var ranges []string
		for _, r := range e.ReservedRange {
			ranges = append(ranges, numberRange(r.GetStart(), r.GetEnd(), math.MaxInt32))
		}
		lines := append(reserved(ranges, e.ReservedName), p.statements(e.Options)...)
		for _, v := range e.Value {
			lines = append(lines, fmt.Sprintf("%s = %d%s;", v.GetName(), v.GetNumber(), bracketed(p.options(v.Options))))
		}
		out = append(out, block("enum "+e.GetName(), lines))
	}
	return out
}

func numberRange(first, last, highest int32) string {
	switch {
	case first == last:
		return fmt.Sprint(first)
	case last >= highest:
		return fmt.Sprintf("%d to max", first)
	}
	return fmt.Sprintf("%d to %d", first, last)
}

func reserved(ranges, names []string) (lines []string) {
	if len(ranges) > 0 {
		lines = append(lines, "reserved "+strings.Join(ranges, ", ")+";")
	}
	if len(names) > 0 {
		lines = append(lines, `reserved "`+strings.Join(names, `", "`)+`";`)
	}
	return lines
}

func (p protoPrinter) message(head string, m *protoMessage) string {
	var ranges, plain, oneofs, extensions []string
	for _, r := range m.ReservedRange {
		ranges = append(ranges, numberRange(r.GetStart(), r.GetEnd()-1, int32(protowire.MaxValidNumber)))
	}
	for _, r := range m.ExtensionRange {
		extensions = append(extensions, "extensions "+numberRange(r.GetStart(), r.GetEnd()-1, int32(protowire.MaxValidNumber))+bracketed(p.options(r.Options))+";")
	}
	in, members, fields := newProtoScope(m.NestedType), make([][]string, len(m.OneofDecl)), slices.Clone(m.Field)
	if p.normalize {
		slices.SortStableFunc(fields, func(a, b *protoField) int { return cmp.Compare(a.GetNumber(), b.GetNumber()) })
	}
	for _, f := range fields {
		if f.OneofIndex != nil && !f.GetProto3Optional() {
			members[*f.OneofIndex] = append(members[*f.OneofIndex], p.field(f, in))
		} else {
			plain = append(plain, p.field(f, in))
		}
	}
	for i, o := range m.OneofDecl {
		if len(members[i]) > 0 {
			oneofs = append(oneofs, block("oneof "+o.GetName(), p.statements(o.Options), members[i]))
		}
	}
	extends := p.extends(m.Extension, in)
	return block(head, reserved(ranges, m.ReservedName), p.statements(m.Options), plain, oneofs, extensions, p.types(m.NestedType, m.EnumType, in), extends)
}

func typeName(f *protoField) string {
	return cmp.Or(f.GetTypeName(), strings.ToLower(strings.TrimPrefix(f.GetType().String(), "TYPE_")))
}

func (p protoPrinter) field(f *protoField, in protoScope) string {
	label, typ := strings.ToLower(strings.TrimPrefix(f.GetLabel().String(), "LABEL_"))+" ", typeName(f)
	if label == "optional " && !f.GetProto3Optional() && (f.OneofIndex != nil || p.file.GetSyntax() == "proto3") {
		label = ""
	}
	tail := fmt.Sprintf(" = %d%s", f.GetNumber(), bracketed(append(pseudoOptions(f), p.options(f.Options)...)))
	switch nested := in[typ[strings.LastIndexByte(typ, '.')+1:]]; {
	case nested == nil:
	case f.GetType() == descriptorpb.FieldDescriptorProto_TYPE_GROUP:
		delete(in, nested.GetName())
		return p.message(label+"group "+nested.GetName()+tail, nested)
	case nested.GetOptions().GetMapEntry() && label == "repeated " && (p.source != nil || p.normalize):
		delete(in, nested.GetName())
		label, typ = "", "map<"+typeName(nested.Field[0])+", "+typeName(nested.Field[1])+">"
	}
	return label + typ + " " + f.GetName() + tail + ";"
}

// pseudoOptions are written like options, and are fields of a descriptor.
func pseudoOptions(f *protoField) (out []string) {
	switch {
	case f.DefaultValue == nil:
	case typeName(f) == "string":
		out = append(out, fmt.Sprintf("default = %q", f.GetDefaultValue()))
	case typeName(f) == "bytes": // escaped already
		out = append(out, `default = "`+f.GetDefaultValue()+`"`)
	default:
		out = append(out, "default = "+f.GetDefaultValue())
	}
	words := strings.Split(f.GetName(), "_")
	for i, word := range words {
		if i > 0 && word != "" {
			words[i] = string(unicode.ToUpper(rune(word[0]))) + word[1:]
		}
	}
	if f.JsonName != nil && f.GetJsonName() != strings.Join(words, "") {
		out = append(out, fmt.Sprintf("json_name = %q", f.GetJsonName()))
	}
	return out
}

func (p protoPrinter) extends(fields []*protoField, in protoScope) (out []string) {
	var lines []string
	for i, f := range fields {
		if lines = append(lines, p.field(f, in)); i+1 == len(fields) || fields[i+1].GetExtendee() != f.GetExtendee() {
			out, lines = append(out, block("extend "+f.GetExtendee(), lines)), nil
		}
	}
	return out
}

func (p protoPrinter) service(s *descriptorpb.ServiceDescriptorProto) string {
	stream := map[bool]string{true: "stream "}
	var methods []string
	for _, m := range s.Method {
		line := fmt.Sprintf("rpc %s (%s%s) returns (%s%s)", m.GetName(), stream[m.GetClientStreaming()], m.GetInputType(), stream[m.GetServerStreaming()], m.GetOutputType())
		if options := p.statements(m.Options); len(options) > 0 {
			line = block(line, options)
		}
		methods = append(methods, line+";")
	}
	return block("service "+s.GetName(), p.statements(s.Options), methods)
}

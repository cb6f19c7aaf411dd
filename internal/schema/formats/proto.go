package formats

import (
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"text/scanner"

	"github.com/bufbuild/protocompile/linker"
	"github.com/bufbuild/protocompile/options"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/sluicehq/sluice/internal/schema"
)

type protoSchema struct {
	index    *indexNode
	roots    []*indexNode // the first message, and those that are no part of another
	shadowed []schema.Import

	file       linker.Result
	text       string
	normalized func() string
	types      protoTypes
}

var errNoImport = errors.New("it is neither built in nor among the schema's references")

// protoFileName is what Confluent's registry calls the file of a schema.
const protoFileName = "default"

// protoLinker links one schema with its imports.
type protoLinker struct {
	texts   map[string]string
	linked  map[string]linker.File         // nil while its imports are linked
	implied map[protoreflect.FullName]bool // the messages that the compiler made of maps and groups
	strict  bool
}

func parseProto(text string, imports []schema.Import, strict bool) (*protoSchema, error) {
	l := protoLinker{map[string]string{}, map[string]linker.File{}, map[protoreflect.FullName]bool{}, strict}
	var shadowed []schema.Import
	for _, i := range imports {
		if first, ok := l.texts[i.Name]; !ok {
			l.texts[i.Name] = i.Text
		} else if first != i.Text {
			shadowed = append(shadowed, i)
		}
	}
	s, err := l.parse(protoFileName, text, strict)
	if err != nil && !strict { // a missing import says more than the type that it lacks
		if _, first := parseProto(text, imports, true); errors.Is(first, errNoImport) {
			err = first
		}
	}
	if err == nil {
		s.shadowed = shadowed
		s.indexMessages(l.implied)
	}
	return s, err
}

// IsDescriptor reports whether d is Protobuf in the base64 form that serializers send.
func IsDescriptor(d schema.Definition) bool {
	return d.Type == schema.Protobuf && !strings.ContainsAny(d.Text, " ;{")
}

// parse takes source or a descriptor. The latter is read twice: its custom options can only
// be decoded once the file is linked.
func (l protoLinker) parse(name, text string, strict bool) (s *protoSchema, err error) {
	if !IsDescriptor(schema.Definition{Type: schema.Protobuf, Text: text}) {
		return l.compile(name, text, strict)
	}
	raw, err := base64.StdEncoding.DecodeString(text)
	unmarshal := proto.UnmarshalOptions{RecursionLimit: schema.MaxDepth}
	for range 2 {
		file := new(descriptorpb.FileDescriptorProto)
		if err != nil || unmarshal.Unmarshal(raw, file) != nil {
			return nil, errors.New("it is neither Protobuf source nor a file descriptor in base64")
		}
		if s, err = l.compile(name, protoPrinter{file: file}.print(), strict); err != nil {
			return nil, err
		}
		unmarshal.Resolver = linker.ResolverFromFile(s.file)
	}
	return s, nil
}

func (l protoLinker) compile(name, text string, strict bool) (*protoSchema, error) {
	parsed, err := parseProtoSource(name, text, strict)
	if err != nil {
		return nil, err
	}
	file := parsed.FileDescriptorProto()
	moveMapEntriesLast(file.MessageType)
	s := &protoSchema{text: protoPrinter{file: file, source: parsed}.print()} // before linking qualifies the names
	var imports linker.Files
	for _, path := range file.Dependency {
		imported, err := l.find(path)
		if err != nil {
			return nil, fmt.Errorf("import %.200q: %w", path, err)
		}
		imports = append(imports, imported)
	}
	restore := scopeEnumValues(file)
	s.file, err = leniently(strict, func(h *reporter.Handler) (linker.Result, error) { return linker.Link(parsed, imports, nil, h) })
	if restore(); err != nil {
		return nil, err
	}
	eachDescriptor(s.file, func(d protoreflect.Descriptor) { // while written map entries lack their option
		if f, ok := d.(protoreflect.FieldDescriptor); ok && (f.IsMap() || f.Kind() == protoreflect.GroupKind && f.Syntax() != protoreflect.Editions) {
			l.implied[f.Message().FullName()] = true
		}
	})
	// Confluent's registry takes options that nothing defines.
	if _, err := options.InterpretOptionsLenient(s.file); err != nil {
		return nil, err
	}
	s.normalized = sync.OnceValue(protoPrinter{file: s.file.FileDescriptorProto(), normalize: true}.print)
	s.file.RemoveAST()
	return s, walk.Descriptors(s.file, checkMapEntry)
}

func parseProtoSource(name, text string, strict bool) (parser.Result, error) {
	if protoDepth(text) > schema.MaxDepth {
		return nil, errTooDeep
	}
	tree, err := parser.Parse(name, strings.NewReader(text), reporter.NewHandler(nil))
	if err != nil {
		return nil, err
	}
	if tree.Edition != nil && strict {
		return nil, errors.New("editions are not supported: use proto2 or proto3")
	}
	return leniently(strict, func(h *reporter.Handler) (parser.Result, error) { return parser.ResultFromAST(tree, true, h) })
}

// protoDepth is the deepest nesting of brackets. The parser limits only that of messages.
func protoDepth(text string) (deepest int) {
	var s scanner.Scanner
	s.Init(strings.NewReader(text))
	s.Error = func(*scanner.Scanner, string) {} // the parser reports them
	for depth, token := 0, s.Scan(); token != scanner.EOF; token = s.Scan() {
		switch token {
		case '{', '[', '<':
			depth++
		case '}', ']', '>':
			depth--
		}
		deepest = max(deepest, depth)
	}
	return deepest
}

// moveMapEntriesLast makes a client that is given the descriptor count as Java does.
func moveMapEntriesLast(messages []*descriptorpb.DescriptorProto) {
	var declared, entries []*descriptorpb.DescriptorProto
	for _, m := range messages {
		if moveMapEntriesLast(m.NestedType); m.GetOptions().GetMapEntry() {
			entries = append(entries, m)
		} else {
			declared = append(declared, m)
		}
	}
	copy(messages, slices.Concat(declared, entries))
}

func checkMapEntry(d protoreflect.Descriptor) error {
	m, ok := d.(protoreflect.MessageDescriptor)
	if !ok || !m.IsMapEntry() {
		return nil
	}
	key, value := m.Fields().ByNumber(1), m.Fields().ByNumber(2)
	if m.Fields().Len() != 2 || key == nil || value == nil || key.Cardinality() == protoreflect.Repeated || value.Cardinality() == protoreflect.Repeated ||
		slices.Contains([]string{"message", "group", "enum", "bytes", "float", "double"}, key.Kind().String()) {
		return fmt.Errorf("message %s has the option map_entry, and is not a key with a value", m.FullName())
	}
	return nil
}

func (l protoLinker) find(path string) (file linker.File, err error) {
	if file, seen := l.linked[path]; seen {
		if file == nil {
			return nil, errors.New("the imports form a cycle")
		}
		return file, nil
	}
	l.linked[path] = nil
	text, ok := l.texts[path]
	if !ok {
		text, ok = builtinProto(path)
	}
	if standard, _ := protoregistry.GlobalFiles.FindFileByPath(path); standard != nil && strings.HasPrefix(path, "google/protobuf/") {
		l.linked[path], err = linker.NewFileRecursive(standard)
		return l.linked[path], err
	}
	if !ok && l.strict {
		return nil, errNoImport
	} else if !ok {
		text = `syntax = "proto3";` // it may only have had options
	}
	s, err := l.parse(path, text, false)
	if err != nil {
		return nil, err
	}
	l.linked[path] = s.file
	return s.file, nil
}

func (s *protoSchema) Text(normalize bool) string {
	if normalize {
		return s.normalized()
	}
	return s.text
}

func (s *protoSchema) serialized() (string, error) {
	raw, err := proto.MarshalOptions{Deterministic: true}.Marshal(s.file.FileDescriptorProto())
	return base64.StdEncoding.EncodeToString(raw), err
}

// Java's registries do not parse with protoc's rules. These complaints of the compiler, which has no codes
// for them, do not bear on what a record means. Serializers cause the first kind, so new schemas may too.
var (
	harmless         = regexp.MustCompile(`map_entry option|unknown extension|was already imported`)
	harmlessIfStored = regexp.MustCompile(`reserved (name|range)|ranges overlap|allow_alias|first value of enum|field has no label|` +
		`(ranges are|'required' is) not allowed in proto3|extend blocks in proto3|(unknown|invalid) (request|response) type`)
)

// leniently runs a step of the compiler past harmless complaints.
func leniently[T any](strict bool, step func(*reporter.Handler) (T, error)) (T, error) {
	result, err := step(reporter.NewHandler(reporter.NewReporter(func(err reporter.ErrorWithPos) error {
		if why := err.Unwrap().Error(); harmless.MatchString(why) || !strict && harmlessIfStored.MatchString(why) {
			return nil
		}
		return err
	}, nil)))
	if errors.Is(err, reporter.ErrInvalidSource) {
		err = nil
	}
	return result, err
}

// scopeEnumValues gives each enum's values names of their own until restore is called. In Java they are
// in the enum's scope, so two enums may both have UNKNOWN; the linker puts them into the enclosing one.
func scopeEnumValues(file *descriptorpb.FileDescriptorProto) (restore func()) {
	names := map[*descriptorpb.EnumValueDescriptorProto]*string{}
	_ = walk.DescriptorProtos(file, func(_ protoreflect.FullName, m proto.Message) error { // only this could fail it
		if e, ok := m.(*descriptorpb.EnumDescriptorProto); ok {
			for _, v := range e.Value {
				names[v], v.Name = v.Name, new(fmt.Sprintf("%s of %s", v.GetName(), e.GetName()))
			}
		}
		return nil
	})
	return func() {
		for v, name := range names {
			v.Name = name
		}
	}
}

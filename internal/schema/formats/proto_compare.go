package formats

import (
	"cmp"
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/sluicehq/sluice/internal/schema"
)

type protoComparison = comparison[protoreflect.Descriptor]

func (s *protoSchema) Reads(writer schema.Schema) []string {
	w := writer.(*protoSchema).file
	if s.file.Package() != w.Package() {
		return []string{fmt.Sprintf("package %q cannot be read as %q", w.Package(), s.file.Package())}
	}
	return compare[protoreflect.Descriptor](s.file, w, protoReads)
}

// protoReads compares two files or two messages. Fields are matched by number, messages by name.
func protoReads(c *protoComparison, r, w protoreflect.Descriptor) (found problems) {
	type container interface {
		Messages() protoreflect.MessageDescriptors
	}
	if r, ok := r.(protoreflect.MessageDescriptor); ok {
		found = protoReadsFields(c, r, w.(protoreflect.MessageDescriptor))
	}
	for written, i := w.(container).Messages(), 0; i < written.Len(); i++ {
		from := written.Get(i)
		switch to := r.(container).Messages().ByName(from.Name()); {
		case from.IsMapEntry():
		case to == nil:
			found.addf("the reader lacks message %s", from.FullName())
		default:
			found.addIn(string(from.Name()), c.reads(to, from)...)
		}
	}
	return found
}

// wireFamilies joins the kinds that read each other.
var wireFamilies = map[string]string{
	"int64": "int32", "uint32": "int32", "uint64": "int32", "bool": "int32", "enum": "int32",
	"sint64": "sint32", "bytes": "string", "sfixed32": "fixed32", "sfixed64": "fixed64",
}

func fieldType(f protoreflect.FieldDescriptor) string {
	switch {
	case f.IsMap():
		return "map"
	case f.Message() != nil:
		return f.Kind().String() + " " + string(f.Message().FullName())
	}
	return f.Kind().String()
}

func oneofOf(f protoreflect.FieldDescriptor) protoreflect.Name {
	if o := f.ContainingOneof(); o != nil && !o.IsSynthetic() {
		return o.Name()
	}
	return ""
}

func protoReadsFields(c *protoComparison, r, w protoreflect.MessageDescriptor) (found problems) {
	firstIn := map[protoreflect.Name]protoreflect.FieldDescriptor{} // the writer's, by the reader's oneof
	for i := range w.Fields().Len() {
		from := w.Fields().Get(i)
		to, name := r.Fields().ByNumber(from.Number()), string(from.Name())
		if oneof := oneofOf(from); oneof != "" && r.Oneofs().ByName(oneof) != nil && (to == nil || oneofOf(to) != oneof) {
			found.addIn(name, fmt.Errorf("the reader's oneof %s lacks it", oneof))
		}
		if to == nil {
			if from.Cardinality() == protoreflect.Required {
				found.addIn(name, errors.New("it is required, and the reader lacks it"))
			}
			continue
		}
		if a, b := fieldType(from), fieldType(to); cmp.Or(wireFamilies[a], a) != cmp.Or(wireFamilies[b], b) {
			found.addIn(name, fmt.Errorf("%s cannot be read as %s", a, b))
		} else if m := from.Message(); m != nil && (from.IsMap() || m.ParentFile().Path() != protoFileName) {
			found.addIn(name, c.reads(to.Message(), m)...)
		}
		if first := firstIn[oneofOf(to)]; first == nil {
			firstIn[oneofOf(to)] = from
		} else if oneofOf(to) != "" && (oneofOf(from) == "" || oneofOf(from) != oneofOf(first)) {
			found.addIn(name, fmt.Errorf("the writer may set it together with %s, and the reader has both in oneof %s", first.Name(), oneofOf(to)))
		}
	}
	for i := range r.Fields().Len() {
		to := r.Fields().Get(i)
		if from := w.Fields().ByNumber(to.Number()); to.Cardinality() == protoreflect.Required && (from == nil || from.Cardinality() != protoreflect.Required) {
			found.addIn(string(to.Name()), errors.New("the reader requires it, and the writer does not"))
		}
	}
	return found
}

// fitter checks whether a message can have written some bytes. left is how many more it may look at.
type fitter struct{ left int }

func newFitter(data []byte) fitter { return fitter{maxSteps + schema.MaxDepth*len(data)} }

// onlyFit returns the message that declares all of data, or nil. Several are an error.
func onlyFit(possible []*indexNode, data []byte) (m protoreflect.MessageDescriptor, _ error) {
	f := newFitter(data)
	for _, n := range possible {
		switch fits := f.fits(n.message, data, 0); {
		case f.left < 0:
			return nil, errTooComplex
		case fits && m != nil:
			return nil, errBetween(m, n.message)
		case fits:
			m = n.message
		}
	}
	return m, nil
}

func (s *protoSchema) Declares(payload []byte) bool {
	m, rest, err := s.messageOf(payload)
	f := newFitter(rest)
	return err == nil && f.fits(m, rest, 0)
}

func (f *fitter) fits(m protoreflect.MessageDescriptor, data []byte, depth int) bool {
	for len(data) > 0 {
		number, wire, tag := protowire.ConsumeTag(data)
		field := m.Fields().ByNumber(number)
		if tag < 0 || depth > schema.MaxDepth || field == nil && !m.ExtensionRanges().Has(number) {
			return false
		}
		size := protowire.ConsumeFieldValue(number, wire, data[tag:])
		if f.left -= tag + max(size, 0); size < 0 || f.left < 0 || field != nil && !f.fitsValue(field, wire, data[tag:tag+size], depth) {
			return false
		}
		data = data[tag+size:]
	}
	return true
}

func (f *fitter) fitsValue(field protoreflect.FieldDescriptor, wire protowire.Type, value []byte, depth int) bool {
	if wire == protowire.BytesType {
		value, _ = protowire.ConsumeBytes(value)
	}
	want := protowire.VarintType
	switch field.Kind() {
	case protoreflect.GroupKind:
		value, _ = protowire.ConsumeGroup(field.Number(), value)
		return wire == protowire.StartGroupType && f.fits(field.Message(), value, depth+1)
	case protoreflect.MessageKind:
		return wire == protowire.BytesType && f.fits(field.Message(), value, depth+1)
	case protoreflect.StringKind:
		return wire == protowire.BytesType && utf8.Valid(value)
	case protoreflect.BytesKind:
		return wire == protowire.BytesType
	case protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind, protoreflect.FloatKind:
		want = protowire.Fixed32Type
	case protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind, protoreflect.DoubleKind:
		want = protowire.Fixed64Type
	}
	return wire == want || wire == protowire.BytesType && field.IsList()
}

func eachDescriptor(file protoreflect.FileDescriptor, visit func(protoreflect.Descriptor)) {
	_ = walk.Descriptors(file, func(d protoreflect.Descriptor) error { // only this could fail it
		visit(d)
		return nil
	})
}

// indexMessages prepares messageOf. As in Java, a file that only re-exports another stands for that.
func (s *protoSchema) indexMessages(implied map[protoreflect.FullName]bool) {
	file := protoreflect.FileDescriptor(s.file)
	for file.Messages().Len() == 0 && file.Imports().Len() == 1 && file.Imports().Get(0).IsPublic {
		file = file.Imports().Get(0).FileDescriptor
	}
	s.index = newIndexNode(nil, file.Messages(), implied)
	parts := map[protoreflect.FullName]bool{}
	eachDescriptor(file, func(d protoreflect.Descriptor) {
		if f, ok := d.(protoreflect.FieldDescriptor); ok && f.Message() != nil && f.Message() != f.ContainingMessage() {
			parts[f.Message().FullName()] = true
		}
	})
	for i, n := range s.index.declared {
		if i == 0 || !parts[n.message.FullName()] {
			s.roots = append(s.roots, n)
		}
	}
}

func (s *protoSchema) Shadowed() []schema.Import { return s.shadowed }

func (s *protoSchema) Covers(other schema.Schema) bool {
	own, theirs := map[string]bool{}, map[string]bool{}
	addDeclarations(own, s.file)
	addDeclarations(theirs, other.(*protoSchema).file)
	for declaration := range theirs {
		if !own[declaration] {
			return false
		}
	}
	return true
}

// addDeclarations adds what decides the values of a record, in a file and all that it imports.
func addDeclarations(to map[string]bool, file protoreflect.FileDescriptor) {
	if to[file.Path()] {
		return
	}
	to[file.Path()] = true
	eachDescriptor(file, func(d protoreflect.Descriptor) {
		switch d := d.(type) {
		case protoreflect.FieldDescriptor:
			to[fmt.Sprintln(d.FullName(), d.Number(), d.Cardinality(), fieldType(d), d.HasPresence())] = true
		case protoreflect.EnumValueDescriptor:
			to[fmt.Sprintln(d.Parent().FullName(), d.Name(), d.Number())] = true
		}
	})
	for i := range file.Imports().Len() {
		addDeclarations(to, file.Imports().Get(i).FileDescriptor)
	}
}

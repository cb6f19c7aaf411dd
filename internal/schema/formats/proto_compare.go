package formats

import (
	"cmp"
	"errors"
	"fmt"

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

package formats

import (
	"errors"
	"fmt"
	"regexp"

	"github.com/bufbuild/protocompile/reporter"
	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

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

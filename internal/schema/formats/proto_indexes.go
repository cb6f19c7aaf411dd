package formats

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/linker"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/sluicehq/sluice/internal/binread"
)

var errIndexes = errors.New("its message indexes name no message of the schema")

// messageOf reads the message indexes: their count, and then the path to a message. No index means the first.
func (s *protoSchema) messageOf(payload []byte) (m protoreflect.MessageDescriptor, rest []byte, _ error) {
	d, messages := binread.New(payload), s.file.Messages()
	count := d.Varint()
	for range max(count, 1) {
		var i int64
		if count > 0 {
			i = d.Varint()
		}
		if d.Failed() || count < 0 || i < 0 || i >= int64(messages.Len()) {
			return nil, nil, errIndexes
		}
		m = messages.Get(int(i))
		messages = m.Messages()
	}
	return m, d.Rest(), nil
}

func (s *protoSchema) RecordName(payload []byte) string {
	if m, _, err := s.messageOf(payload); err == nil {
		return string(m.FullName())
	}
	return ""
}

func (s *protoSchema) Encode(dst, value []byte, message string) ([]byte, error) {
	descriptor, _, _ := s.messageOf([]byte{0})
	if message != "" {
		prefix := strings.TrimPrefix(string(s.file.Package())+".", ".")
		descriptor, _ = s.file.FindDescriptorByName(protoreflect.FullName(prefix + strings.TrimPrefix(message, prefix))).(protoreflect.MessageDescriptor)
	}
	if descriptor == nil {
		return nil, fmt.Errorf("the schema has no message %q", message)
	}
	if _, err := parseJSON(string(value)); err != nil { // for its limits
		return nil, err
	}
	m := dynamicpb.NewMessage(descriptor)
	if err := (protojson.UnmarshalOptions{Resolver: linker.ResolverFromFile(s.file)}).Unmarshal(value, m); err != nil {
		return nil, err
	}
	var indexes []int
	for d := protoreflect.Descriptor(descriptor); d.Parent() != nil; d = d.Parent() {
		indexes = append(indexes, d.Index())
	}
	if slices.Equal(indexes, []int{0}) {
		indexes = nil
	}
	for _, n := range slices.Backward(append(indexes, len(indexes))) {
		dst = binary.AppendVarint(dst, int64(n))
	}
	return proto.MarshalOptions{Deterministic: true}.MarshalAppend(dst, m)
}

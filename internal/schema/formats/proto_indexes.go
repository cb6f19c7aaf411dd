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

	"github.com/sluicehq/sluice/internal/schema"
)

var errIndexes = errors.New("its message indexes name no message of the schema")

// indexNode is a file or a message, with what an index can mean within it. A compiler makes a nested message
// of each map and group. Some serializers count those and some do not, and the stored text does not say where
// among the declared messages they were, unless it has the entries written out. See docs/internals/registry.md.
type indexNode struct {
	message  protoreflect.MessageDescriptor // nil for the file
	written  []*indexNode                   // as "message" in the text
	declared []*indexNode                   // those that are no map entries
	groups   []*indexNode
	implied  int // the maps and groups that are not written
}

func newIndexNode(message protoreflect.MessageDescriptor, nested protoreflect.MessageDescriptors, implied map[protoreflect.FullName]bool) *indexNode {
	n := &indexNode{message: message}
	for i := range nested.Len() {
		m := nested.Get(i)
		switch child := newIndexNode(m, m.Messages(), implied); {
		case implied[m.FullName()] && m.IsMapEntry():
			n.implied++
		case implied[m.FullName()]:
			n.implied, n.groups = n.implied+1, append(n.groups, child)
		case m.IsMapEntry():
			n.written = append(n.written, child)
		default:
			n.written, n.declared = append(n.written, child), append(n.declared, child)
		}
	}
	return n
}

// counting is a way to number nested messages.
type counting int

const (
	asCompiled  counting = iota // the written ones, with any of the implied ones in between
	asDeclared                  // the same without written map entries
	onlyWritten                 // the written ones, and then the groups
)

// appendChildren appends what index i can mean.
func (n *indexNode) appendChildren(dst []*indexNode, i int, how counting) []*indexNode {
	list, slack, group := n.written, n.implied, i
	switch how {
	case asDeclared:
		if list = n.declared; len(list) == 1 { // any order shares this id; see Numbering
			slack += len(n.written) - 1
		}
	case onlyWritten:
		slack, group = 0, i-len(list)
	}
	for j := max(0, i-slack); j <= i && j < len(list); j++ {
		if !list[j].message.IsMapEntry() {
			dst = append(dst, list[j])
		}
	}
	for j := max(0, group-max(0, slack-len(n.groups))); j <= group && j < len(n.groups); j++ {
		dst = append(dst, n.groups[j])
	}
	return dst
}

// follow reads the indexes, which are their count and a path, and returns the messages that they can mean.
// It uses the capacity of found.
func (n *indexNode) follow(found []*indexNode, payload []byte, zigzag bool, how counting) (_ []*indexNode, rest []byte) {
	next := func() int {
		v, size := binary.Uvarint(payload)
		if size <= 0 || v > schema.MaxBytes || zigzag && v&1 == 1 {
			return -1
		}
		if payload = payload[size:]; zigzag {
			v >>= 1
		}
		return int(v)
	}
	count := next()
	if count < 1 {
		return nil, nil
	}
	for found = append(found[:0], n); count > 0 && len(found) > 0; count-- {
		i, parents := next(), len(found)
		for _, parent := range found {
			found = parent.appendChildren(found, i, how)
		}
		found = found[parents:]
	}
	return found, payload
}

// messageOf returns the message that a payload is, and its bytes. Where serializers disagree about
// the indexes, that is the only one of the possible messages that declares all of the payload.
func (s *protoSchema) messageOf(payload []byte) (m protoreflect.MessageDescriptor, rest []byte, err error) {
	switch {
	case len(s.index.written) == 0:
		return nil, nil, errIndexes
	case len(payload) > 0 && payload[0] == 0:
		return s.index.written[0].message, payload[1:], nil
	}
	how := asCompiled
	if len(payload) > 1 && payload[0] > 0x80 && payload[1] == 0 { // see appendIndexes
		how = onlyWritten
	}
	var space, otherSpace [8]*indexNode
	standard, body := s.index.follow(space[:], payload, true, how)
	skipping, skippingBody := s.index.follow(otherSpace[:], payload, true, asDeclared)
	unsigned, unsignedBody := s.index.follow(make([]*indexNode, 8), payload, false, asCompiled) // older Python and .NET
	const lowestTag = 8
	if len(standard) == 1 && (how == onlyWritten || payload[0] < lowestTag && len(unsigned) == 0 && slices.Equal(standard, skipping)) {
		return standard[0].message, body, nil
	}
	bodies := [...][]byte{body, skippingBody, unsignedBody, payload, payload} // kafkajs writes no indexes
	for i, possible := range [...][]*indexNode{standard, skipping, unsigned, s.roots, s.index.declared} {
		if m, err = onlyFit(possible, bodies[i]); m != nil || err != nil {
			return m, bodies[i], err
		}
	}
	switch len(standard) {
	case 0:
		return nil, nil, errIndexes
	case 1:
		return standard[0].message, body, nil
	}
	return nil, nil, errBetween(standard[0].message, standard[1].message)
}

func errBetween(a, b protoreflect.MessageDescriptor) error {
	why := "it has no message indexes"
	if _, nested := a.Parent().(protoreflect.MessageDescriptor); nested {
		why = "some serializers count maps and groups in message indexes, and some do not"
	}
	return fmt.Errorf("%w: it may be a %s or a %s, since %s", schema.ErrAmbiguous, a.FullName(), b.FullName(), why)
}

// appendIndexes writes the path to a message as Java counts it. If that could mean another message, the count
// takes a byte more than it needs: any reader accepts that, and messageOf then knows how it was counted.
func (n *indexNode) appendIndexes(dst []byte, path []int) []byte {
	if slices.Equal(path, []int{0}) {
		return append(dst, 0)
	}
	start := len(dst)
	for _, i := range slices.Insert(path, 0, len(path)) {
		dst = binary.AppendVarint(dst, int64(i))
	}
	meant, _ := n.follow(nil, dst[start:], true, onlyWritten)
	if possible, _ := n.follow(nil, dst[start:], true, asCompiled); !slices.Equal(possible, meant) {
		dst[start] |= 0x80
		dst = slices.Insert(dst, start+1, 0)
	}
	return dst
}

// find returns the message with a name, which may lack the package, and its path. "" is the first.
func (n *indexNode) find(name string) (protoreflect.MessageDescriptor, []int) {
	for i, child := range slices.Concat(n.written, n.groups) {
		m := child.message
		if full := string(m.FullName()); !m.IsMapEntry() && (name == "" || name == full || name == strings.TrimPrefix(full, string(m.ParentFile().Package())+".")) {
			return m, []int{i}
		}
		if m, path := child.find(name); m != nil {
			return m, slices.Insert(path, 0, i)
		}
	}
	return nil, nil
}

// Numbering is the indexes of a Protobuf schema's messages where written map entries decide them, and else "".
// Two texts with different ones must not share an id.
func Numbering(s schema.Schema) string {
	var out strings.Builder
	var visit func(*indexNode)
	visit = func(n *indexNode) {
		for i, child := range n.written {
			if visit(child); len(n.declared) < len(n.written) && len(n.declared) > 1 && !child.message.IsMapEntry() {
				fmt.Fprintln(&out, child.message.FullName(), i)
			}
		}
	}
	if s, ok := s.(*protoSchema); ok {
		visit(s.index)
	}
	return out.String()
}

func (s *protoSchema) RecordName(payload []byte) string {
	if m, _, err := s.messageOf(payload); err == nil {
		return string(m.FullName())
	}
	return ""
}

func (s *protoSchema) Encode(dst, value []byte, message string) ([]byte, error) {
	descriptor, path := s.index.find(message)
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
	return proto.MarshalOptions{Deterministic: true}.MarshalAppend(s.index.appendIndexes(dst, path), m)
}

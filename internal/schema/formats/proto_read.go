package formats

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/sluicehq/sluice/internal/schema/datum"
)

func (s *protoSchema) Read(room, payload []byte) (datum.Value, error) {
	return s.read(room[:0], payload, false)
}

func (s *protoSchema) Validate(payload []byte) error {
	_, err := s.read(nil, payload, true)
	return err
}

// Decode differs from Protobuf's JSON mapping for the sake of filters: 64-bit integers are
// numbers, fields have their declared names, and those that are not set are there too.
func (s *protoSchema) Decode(payload []byte) ([]byte, error) { return decode(s, payload) }

func (s *protoSchema) read(dst, payload []byte, checkOnly bool) (v datum.Value, _ error) {
	descriptor, payload, err := s.messageOf(payload)
	if err != nil {
		return v, err
	}
	if len(payload) > datum.MaxBytes {
		return v, datum.ErrTooLarge
	}
	m, r := s.types.root(s.file, descriptor), protoReaders.Get().(*protoReader)
	*r = protoReader{checkOnly: checkOnly, growth: datum.GrowthOf(len(payload)), chains: r.chains[:0], links: r.links[:0]}
	defer func() {
		if r.growth.End(); cap(r.links)+cap(r.chains) <= pooledLinks {
			protoReaders.Put(r)
		}
	}()
	v.Type = m.typ
	v.Data, err = r.message(dst, m, payload, 0)
	return v, err
}

// protoReader makes a datum of Protobuf's wire format. The library's dynamic messages take a
// hundred times the memory of a record of small messages.
//
// Fields come in any order and may repeat, so each message is scanned first, into a chain of
// occurrences for each field. chains and links are stacks, with a part for each open message.
type protoReader struct {
	checkOnly bool // the datum is not needed
	growth    datum.Growth
	chains    []chain
	links     []link
	values    int
	merged    int // bytes that were copied to merge messages
}

var protoReaders = sync.Pool{New: func() any { return new(protoReader) }}

const pooledLinks = 1 << 12

// chain and link refer to protoReader.links by index plus one; 0 is none.
type chain struct{ first, last int32 }

type link struct {
	at   int32 // of the tag in its message
	next int32
}

var errWire = errors.New("it is not in Protobuf's wire format, or ends early")

// scan pushes a chain for each field of m, one for the unknown fields, and one for each oneof.
func (r *protoReader) scan(m *wireMessage, data []byte) error {
	base, unknown := len(r.chains), len(m.fields)
	r.chains = append(r.chains, make([]chain, unknown+1+m.oneofs)...)
	chains := r.chains[base:]
	for at := 0; at < len(data); {
		number, wire, size := protowire.ConsumeField(data[at:])
		if size < 0 || number > protowire.MaxValidNumber {
			return errWire
		}
		if r.values++; r.values > datum.MaxValues {
			return datum.ErrTooMany
		}
		r.links = append(r.links, link{at: int32(at)})
		at += size
		i, added := m.find(number, wire), int32(len(r.links))
		if i < unknown && m.fields[i].oneof >= 0 {
			oneof := &chains[unknown+1+m.fields[i].oneof]
			if oneof.last != chains[i].last { // another member has come between
				chains[i] = chain{}
			}
			oneof.last = added
		}
		if chains[i].first == 0 {
			chains[i].first = added
		} else {
			r.links[chains[i].last-1].next = added
		}
		chains[i].last = added
	}
	return nil
}

// find returns the index of a field, or len(m.fields) if it is unknown or has another wire type.
func (m *wireMessage) find(number protowire.Number, wire protowire.Type) int {
	i, known := int(number-1), true
	if i >= len(m.fields) || m.fields[i].number != number {
		i, known = m.byNumber[number]
	}
	if known && (m.fields[i].wire == wire || wire == protowire.BytesType && m.fields[i].typ.Kind == datum.Array && m.fields[i].message == nil) {
		return i
	}
	return len(m.fields)
}

// content returns an occurrence without its tag and length. After a number, the rest of the message follows.
func (r *protoReader) content(data []byte, at int32) ([]byte, protowire.Type) {
	data = data[r.links[at-1].at:]
	number, wire, size := protowire.ConsumeTag(data)
	switch data = data[size:]; wire {
	case protowire.BytesType:
		data, _ = protowire.ConsumeBytes(data)
	case protowire.StartGroupType:
		data, _ = protowire.ConsumeGroup(number, data)
	}
	return data, wire
}

func (r *protoReader) message(dst []byte, m *wireMessage, data []byte, depth int) (_ []byte, err error) {
	switch {
	case depth >= datum.MaxDepth:
		return dst, datum.ErrTooDeep
	case !r.growth.Fits(max(len(dst), r.merged)):
		return dst, datum.ErrTooLarge
	case m.asText && !r.checkOnly:
		return appendProtoText(dst, m, data)
	}
	base, links := len(r.chains), len(r.links)
	if err := r.scan(m, data); err != nil {
		return dst, err
	}
	unknown := base + len(m.fields)
	for i := range m.fields {
		f, c := &m.fields[i], r.chains[base+i]
		if f.oneof >= 0 && r.chains[unknown+1+f.oneof].last != c.last {
			c = chain{}
		}
		if dst, err = r.field(dst, f, data, c, depth+1); err != nil {
			return dst, datum.InField(f.name, err)
		}
	}
	if m.keepsUnknown {
		dst = r.unknown(dst, data, r.chains[unknown])
	}
	r.chains, r.links = r.chains[:base], r.links[:links]
	return dst, nil
}

func (r *protoReader) field(dst []byte, f *wireField, data []byte, c chain, depth int) ([]byte, error) {
	switch {
	case c.first == 0 && f.required:
		return dst, errors.New("it is required, and not set")
	case c.first == 0 && f.absent == nil:
		return r.message(dst, f.message, nil, depth)
	case c.first == 0:
		return append(dst, f.absent...), nil
	case f.typ.Form == datum.Repeated:
		return r.repeated(dst, f, data, c, depth)
	case f.typ.Kind == datum.Union:
		if dst = append(dst, datum.ValueBranch); f.typ.Branches[1].Kind == datum.Null {
			return dst, nil
		}
	}
	content, _ := r.content(data, c.last)
	if f.message != nil && c.first != c.last { // joining messages merges them
		content = nil
		for at := c.first; at != 0; at = r.links[at-1].next {
			part, _ := r.content(data, at)
			content = append(content, part...)
		}
		r.merged += len(content)
	}
	return r.value(dst, f, content, depth)
}

func (r *protoReader) repeated(dst []byte, f *wireField, data []byte, c chain, depth int) (_ []byte, err error) {
	start, count := len(dst), 0
	for at := c.first; at != 0; at = r.links[at-1].next {
		item, items := len(dst), 1
		if content, wire := r.content(data, at); wire == f.wire {
			dst, err = r.value(dst, f, content, depth)
		} else {
			dst, items, err = appendPacked(dst, f, content)
		}
		switch count += items; {
		case err != nil:
			return dst, err
		case r.checkOnly:
			dst = dst[:start]
		case f.typ.Kind == datum.Map:
			dst = withTextKey(dst, item, f.message.fields[0].typ)
		}
	}
	if dst = datum.EndItems(dst, start, count); f.typ.Kind == datum.Map && count > 1 && !r.checkOnly {
		dst = datum.SortMap(dst, start, f.typ)
	}
	return dst, nil
}

// withTextKey makes a string of the key at dst[at:].
func withTextKey(dst []byte, at int, t *datum.Type) []byte {
	if t.Kind == datum.String {
		return dst
	}
	key, _ := datum.Cut(t, dst[at:])
	text, _ := datum.Value{Type: t, Data: key}.AppendJSON(nil) // a number is short
	return slices.Replace(dst, at, at+len(key), datum.AppendBytes(nil, text)...)
}

func (r *protoReader) value(dst []byte, f *wireField, content []byte, depth int) ([]byte, error) {
	switch {
	case f.message != nil:
		return r.message(dst, f.message, content, depth)
	case f.wire != protowire.BytesType:
		n, _ := consumeNumber(f.wire, content)
		return appendProtoNumber(dst, f.kind, n), nil
	case f.kind == protoreflect.StringKind && (f.mustBeUTF8 || !r.checkOnly) && !utf8.Valid(content):
		return dst, datum.ErrNotUTF8
	}
	return datum.AppendBytes(dst, content), nil
}

func (r *protoReader) unknown(dst, data []byte, c chain) []byte {
	if c.first == 0 {
		return append(dst, datum.NullBranch)
	}
	var fields []byte
	for at := c.first; at != 0; at = r.links[at-1].next {
		field := data[r.links[at-1].at:]
		_, _, size := protowire.ConsumeField(field)
		fields = append(fields, field[:size]...)
	}
	return datum.AppendBytes(append(dst, datum.ValueBranch), fields)
}

func appendPacked(dst []byte, f *wireField, content []byte) (_ []byte, count int, _ error) {
	for ; len(content) > 0; count++ {
		n, size := consumeNumber(f.wire, content)
		if size < 0 {
			return dst, 0, errWire
		}
		dst, content = appendProtoNumber(dst, f.kind, n), content[size:]
	}
	return dst, count, nil
}

func consumeNumber(wire protowire.Type, data []byte) (n uint64, size int) {
	switch wire {
	case protowire.Fixed32Type:
		small, size := protowire.ConsumeFixed32(data)
		return uint64(small), size
	case protowire.Fixed64Type:
		return protowire.ConsumeFixed64(data)
	}
	return protowire.ConsumeVarint(data)
}

// appendProtoNumber appends the datum of a number as it is on the wire.
func appendProtoNumber(dst []byte, kind protoreflect.Kind, n uint64) []byte {
	switch kind {
	case protoreflect.BoolKind:
		return datum.AppendBool(dst, n != 0)
	case protoreflect.Int32Kind, protoreflect.Sfixed32Kind, protoreflect.EnumKind:
		return binary.AppendVarint(dst, int64(int32(n)))
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		return binary.AppendVarint(dst, int64(uint32(n)))
	case protoreflect.Sint32Kind: // Avro has the same zigzag encoding
		return binary.AppendUvarint(dst, uint64(uint32(n)))
	case protoreflect.Sint64Kind:
		return binary.AppendUvarint(dst, n)
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		var signed [9]byte
		binary.BigEndian.PutUint64(signed[1:], n)
		return datum.AppendBytes(dst, datum.ShortestDecimal(signed[:]))
	case protoreflect.FloatKind:
		return binary.LittleEndian.AppendUint32(dst, uint32(n))
	case protoreflect.DoubleKind:
		return binary.LittleEndian.AppendUint64(dst, n)
	}
	return binary.AppendVarint(dst, int64(n))
}

// maxTextMessageBytes bounds a FieldMask, which the library reads.
const maxTextMessageBytes = 256 << 10

func appendProtoText(dst []byte, m *wireMessage, data []byte) ([]byte, error) {
	if len(data) > maxTextMessageBytes {
		return dst, fmt.Errorf("a %s has at most %d KiB", m.descriptor.Name(), maxTextMessageBytes>>10)
	}
	message := dynamicpb.NewMessage(m.descriptor)
	if err := proto.Unmarshal(data, message); err != nil {
		return dst, err
	}
	quoted, err := protojson.Marshal(message)
	if err != nil {
		return dst, err
	}
	return datum.AppendBytes(dst, quoted[1:len(quoted)-1]), nil
}

package otlp

import (
	"bytes"
	"fmt"
	"iter"
	"math"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/sluicehq/sluice/internal/encoding/pb"
)

// decoder reads protobuf. Unlike pb.Parse it allocates nothing for a field that it skips.
// After an error it yields no more fields.
type decoder struct {
	elements int
	err      error
}

func (d *decoder) fields(b []byte) iter.Seq2[protowire.Number, pb.Field] {
	return func(yield func(protowire.Number, pb.Field) bool) {
		for len(b) > 0 && d.err == nil {
			f, size := pb.ConsumeField(b)
			if size < 0 {
				d.err = fmt.Errorf("malformed protobuf: %w", protowire.ParseError(size))
				return
			}
			if b = b[size:]; !yield(f.Number, f) {
				return
			}
		}
	}
}

// add appends to a repeated field.
func add[T any](d *decoder, to *[]T, element T) {
	if d.elements++; d.elements > ElementsMax {
		d.err = ErrTooMany
	}
	*to = append(*to, element)
}

func decodeProtobuf(data []byte) (*Request, error) {
	d, r := new(decoder), new(Request)
	for number, f := range d.fields(data) {
		if number == 1 {
			add(d, &r.ResourceLogs, d.resourceLogs(f.Bytes))
		}
	}
	return r, d.err
}

func (d *decoder) resourceLogs(b []byte) (r resourceLogs) {
	for number, f := range d.fields(b) {
		switch number {
		case 1:
			d.resource(&r.Resource, f.Bytes)
		case 2:
			add(d, &r.ScopeLogs, d.scopeLogs(f.Bytes))
		case 3:
			r.SchemaURL = string(f.Bytes)
		}
	}
	return r
}

func (d *decoder) resource(r *resource, b []byte) {
	for number, f := range d.fields(b) {
		switch number {
		case 1:
			add(d, &r.Attributes, d.keyValue(f.Bytes, 0))
		case 2:
			r.Dropped = count(f.Scalar)
		}
	}
}

func (d *decoder) scopeLogs(b []byte) (s scopeLogs) {
	for number, f := range d.fields(b) {
		switch number {
		case 1:
			d.scope(&s.Scope, f.Bytes)
		case 2:
			add(d, &s.LogRecords, d.logRecord(f.Bytes))
		case 3:
			s.SchemaURL = string(f.Bytes)
		}
	}
	return s
}

func (d *decoder) scope(s *scope, b []byte) {
	for number, f := range d.fields(b) {
		switch number {
		case 1:
			s.Name = string(f.Bytes)
		case 2:
			s.Version = string(f.Bytes)
		case 3:
			add(d, &s.Attributes, d.keyValue(f.Bytes, 0))
		case 4:
			s.Dropped = count(f.Scalar)
		}
	}
}

func (d *decoder) logRecord(b []byte) (r logRecord) {
	for number, f := range d.fields(b) {
		switch number {
		case 1:
			r.Time = nanos(f.Scalar)
		case 2:
			r.SeverityNumber = severity(f.Scalar)
		case 3:
			r.SeverityText = string(f.Bytes)
		case 5:
			r.Body = d.value(f.Bytes, 0)
		case 6:
			add(d, &r.Attributes, d.keyValue(f.Bytes, 0))
		case 7:
			r.Dropped = count(f.Scalar)
		case 8:
			r.Flags = count(f.Scalar)
		case 9:
			r.TraceID = bytes.Clone(f.Bytes)
		case 10:
			r.SpanID = bytes.Clone(f.Bytes)
		case 11:
			r.ObservedTime = nanos(f.Scalar)
		case 12:
			r.EventName = string(f.Bytes)
		}
	}
	return r
}

func (d *decoder) keyValue(b []byte, depth int) (kv keyValue) {
	for number, f := range d.fields(b) {
		switch number {
		case 1:
			kv.Key = string(f.Bytes)
		case 2:
			kv.Value = d.value(f.Bytes, depth)
		}
	}
	return kv
}

// value stops one level below DepthMax. That is enough for the mapping to reject the
// log record, and to accept the others.
func (d *decoder) value(b []byte, depth int) (v value) {
	if depth > DepthMax {
		return v
	}
	for number, f := range d.fields(b) {
		switch number {
		case 1:
			v = value{String: new(string(f.Bytes))}
		case 2:
			v = value{Bool: new(f.Scalar != 0)}
		case 3:
			v = value{Int: new(integer(f.Scalar))}
		case 4:
			v = value{Double: new(double(math.Float64frombits(f.Scalar)))}
		case 5:
			v = value{Array: decodeList(d, f.Bytes, depth+1, (*decoder).value)}
		case 6:
			v = value{Map: decodeList(d, f.Bytes, depth+1, (*decoder).keyValue)}
		case 7:
			v = value{Bytes: new(append([]byte{}, f.Bytes...))}
		}
	}
	return v
}

func decodeList[T any](d *decoder, b []byte, depth int, element func(*decoder, []byte, int) T) *list[T] {
	l := new(list[T])
	for number, f := range d.fields(b) {
		if number == 1 {
			add(d, &l.Values, element(d, f.Bytes, depth))
		}
	}
	return l
}

func (r *Request) protobuf() (request pb.Builder) {
	var buffer pb.Builder
	for _, rl := range r.ResourceLogs {
		logs := pb.Builder{}.Message(1, putUint(putAttributes(nil, 1, rl.Resource.Attributes), 2, uint64(rl.Resource.Dropped)))
		for _, sl := range rl.ScopeLogs {
			s := putAttributes(putString(putString(nil, 1, sl.Scope.Name), 2, sl.Scope.Version), 3, sl.Scope.Attributes)
			records := pb.Builder{}.Message(1, putUint(s, 4, uint64(sl.Scope.Dropped)))
			for i := range sl.LogRecords {
				buffer = sl.LogRecords[i].protobuf(buffer[:0])
				records = records.Message(2, buffer)
			}
			logs = logs.Message(2, putString(records, 3, sl.SchemaURL))
		}
		request = request.Message(1, putString(logs, 3, rl.SchemaURL))
	}
	return request
}

func (r *logRecord) protobuf(b pb.Builder) pb.Builder {
	if r.Time != 0 {
		b = b.Fixed64(1, uint64(r.Time))
	}
	b = putString(putUint(b, 2, uint64(r.SeverityNumber)), 3, r.SeverityText)
	if r.Body != (value{}) {
		b = b.Message(5, r.Body.protobuf())
	}
	b = putUint(putAttributes(b, 6, r.Attributes), 7, uint64(r.Dropped))
	if r.Flags != 0 {
		b = b.Fixed32(8, uint32(r.Flags))
	}
	b = putString(putString(b, 9, string(r.TraceID)), 10, string(r.SpanID))
	if r.ObservedTime != 0 {
		b = b.Fixed64(11, uint64(r.ObservedTime))
	}
	return putString(b, 12, r.EventName)
}

func (v *value) protobuf() (b pb.Builder) {
	switch {
	case v.String != nil:
		return b.String(1, *v.String)
	case v.Bool != nil:
		return b.Bool(2, *v.Bool)
	case v.Int != nil:
		return b.Int(3, int64(*v.Int))
	case v.Double != nil:
		return b.Fixed64(4, math.Float64bits(float64(*v.Double)))
	case v.Array != nil:
		var elements pb.Builder
		for i := range v.Array.Values {
			elements = elements.Message(1, v.Array.Values[i].protobuf())
		}
		return b.Message(5, elements)
	case v.Map != nil:
		return b.Message(6, putAttributes(nil, 1, v.Map.Values))
	case v.Bytes != nil:
		return b.Bytes(7, *v.Bytes)
	}
	return nil
}

func putAttributes(b pb.Builder, field pb.Number, attributes []keyValue) pb.Builder {
	var pair pb.Builder
	for i := range attributes {
		pair = pair[:0].String(1, attributes[i].Key).Message(2, attributes[i].Value.protobuf())
		b = b.Message(field, pair)
	}
	return b
}

// putString and putUint leave out a zero value, as proto3 does.
func putString(b pb.Builder, field pb.Number, v string) pb.Builder {
	if v == "" {
		return b
	}
	return b.String(field, v)
}

func putUint(b pb.Builder, field pb.Number, v uint64) pb.Builder {
	if v == 0 {
		return b
	}
	return b.Uint(field, v)
}

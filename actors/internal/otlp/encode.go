package otlp

import (
	"math"

	"github.com/sluicehq/sluice/internal/encoding/pb"
)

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

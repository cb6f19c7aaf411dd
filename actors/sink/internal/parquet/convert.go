package parquet

import (
	"encoding/binary"
	"math"
	"time"

	"github.com/parquet-go/parquet-go/deprecated"
	"github.com/parquet-go/parquet-go/format"

	"github.com/sluicehq/sluice/internal/schema/datum"
)

// converter appends a value, as its column stores it, in Avro's encoding.
type converter func(dst, v []byte) ([]byte, error)

// annotation is what changes the meaning of a stored number.
type annotation struct {
	unit     time.Duration // of a time, or 0
	decimal  bool
	scale    int
	unsigned bool // and too large for the signed type
}

func annotationOf(e *format.SchemaElement) annotation {
	switch t := e.LogicalType.Value.(type) {
	case *format.DecimalType:
		return annotation{decimal: true, scale: int(t.Scale)}
	case *format.DateType:
		return annotation{unit: datum.Day}
	case *format.TimeType:
		return annotationOfUnit(t.Unit)
	case *format.TimestampType:
		return annotationOfUnit(t.Unit)
	case *format.IntType:
		return annotation{unsigned: !t.IsSigned && t.BitWidth >= 32}
	}
	switch e.ConvertedType.V {
	case deprecated.Decimal:
		return annotation{decimal: true, scale: int(e.Scale.V)}
	case deprecated.Date:
		return annotation{unit: datum.Day}
	case deprecated.TimeMillis, deprecated.TimestampMillis:
		return annotation{unit: time.Millisecond}
	case deprecated.TimeMicros, deprecated.TimestampMicros:
		return annotation{unit: time.Microsecond}
	case deprecated.Uint32, deprecated.Uint64:
		return annotation{unsigned: true}
	}
	return annotation{}
}

func annotationOfUnit(unit format.TimeUnit) annotation {
	if unit.Value == nil {
		return annotation{}
	}
	return annotation{unit: unit.Value.Duration()}
}

// converterFor allows the promotions of Iceberg, and other units of time.
func converterFor(want *node, have *format.SchemaElement) (converter, error) {
	typ, a := have.Type.V, annotationOf(have)
	integer := typ == format.Int32 || typ == format.Int64
	fits := typ == format.Int32 && want.kind == datum.Int || integer && want.kind == datum.Long
	array := typ == format.ByteArray || typ == format.FixedLenByteArray
	switch {
	case want.decimal != nil:
		if a.decimal && a.scale == want.decimal.scale && want.kind == datum.Bytes && (integer || array) {
			return decimalConverter(integer), nil
		}
	case want.clock != nil:
		if fits && a.unit != 0 && (a.unit == datum.Day) == (want.clock.Unit == datum.Day) {
			return timeConverter(a.unit, want.clock.Unit), nil
		}
	case a != annotation{}:
	case fits:
		return convertInteger, nil
	case want.kind == datum.Double && typ == format.Float:
		return convertFloatToDouble, nil
	case array && (want.kind == datum.String || want.kind == datum.Bytes):
		return convertBytes, nil
	case want.kind == datum.Boolean && typ == format.Boolean,
		want.kind == datum.Float && typ == format.Float,
		want.kind == datum.Double && typ == format.Double,
		want.kind == datum.Fixed && typ == format.FixedLenByteArray && int(have.TypeLength.V) == want.size:
		return convertSame, nil
	}
	return nil, unsupported("reading the table's type from %v %v", typ, &have.LogicalType)
}

func integerOf(v []byte) int64 {
	if len(v) == 4 {
		return int64(int32(binary.LittleEndian.Uint32(v)))
	}
	return int64(binary.LittleEndian.Uint64(v))
}

func convertSame(dst, v []byte) ([]byte, error) { return append(dst, v...), nil }

func convertInteger(dst, v []byte) ([]byte, error) {
	return binary.AppendVarint(dst, integerOf(v)), nil
}

func convertBytes(dst, v []byte) ([]byte, error) {
	return append(binary.AppendVarint(dst, int64(len(v))), v...), nil
}

func convertFloatToDouble(dst, v []byte) ([]byte, error) {
	return binary.LittleEndian.AppendUint64(dst, math.Float64bits(floatOf(v))), nil
}

func decimalConverter(integer bool) converter {
	return func(dst, v []byte) ([]byte, error) {
		var bigEndian [8]byte
		if integer {
			v = binary.BigEndian.AppendUint64(bigEndian[:0], uint64(integerOf(v)))
		}
		if len(v) == 0 {
			return dst, damaged("a decimal has no bytes")
		}
		return convertBytes(dst, datum.ShortestDecimal(v))
	}
}

// timeConverter rounds down to a coarser unit, also before 1970.
func timeConverter(from, to time.Duration) converter {
	if from == to {
		return convertInteger
	}
	factor, divisor := int64(max(1, from/to)), int64(max(1, to/from))
	return func(dst, v []byte) ([]byte, error) {
		count := integerOf(v)
		if count > math.MaxInt64/factor || count < math.MinInt64/factor {
			return dst, unsupported("a time of %d units of %v", count, from)
		}
		converted := count * factor / divisor
		if count%divisor < 0 {
			converted--
		}
		return binary.AppendVarint(dst, converted), nil
	}
}

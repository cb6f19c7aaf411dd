package parquet

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/big"
	"time"

	"github.com/parquet-go/parquet-go/deprecated"
	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"

	"github.com/sluicehq/sluice/internal/schema/datum"
)

// physical returns the type of a leaf's column and the size of its values, 0 if it varies.
func (n *node) physical() (typ format.Type, width int) {
	if n.decimal != nil {
		width = n.decimal.width()
	}
	switch {
	case n.storedAs == asText:
	case n.kind == datum.Boolean:
		return format.Boolean, 1
	case n.kind == datum.Int || width == 4:
		return format.Int32, 4
	case n.kind == datum.Long || width == 8:
		return format.Int64, 8
	case n.kind == datum.Float:
		return format.Float, 4
	case n.kind == datum.Double:
		return format.Double, 8
	case n.decimal != nil:
		return format.FixedLenByteArray, width
	case n.kind == datum.Fixed:
		return format.FixedLenByteArray, n.size
	}
	return format.ByteArray, 0
}

// appendElements appends the SchemaElements of n and its descendants.
func (n *node) appendElements(list []format.SchemaElement) []format.SchemaElement {
	list = append(list, n.element())
	for _, f := range n.fields {
		list = f.typ.appendElements(list)
	}
	if n.items == nil {
		return list
	}
	list = append(list, format.SchemaElement{
		RepetitionType: thrift.New(format.Repeated),
		Name:           n.items.path[len(n.path)],
		NumChildren:    thrift.New(1 + int32(n.kind-datum.Array)),
	})
	if n.key != nil {
		list = n.key.appendElements(list)
	}
	return n.items.appendElements(list)
}

func (n *node) element() format.SchemaElement {
	e := format.SchemaElement{Name: "schema", RepetitionType: thrift.New(format.Required), FieldID: int32(n.id)}
	if n.kind < datum.Record {
		typ, width := n.physical()
		e.Type = thrift.New(typ)
		if typ == format.FixedLenByteArray {
			e.TypeLength = thrift.New(int32(width))
		}
	} else {
		e.NumChildren = thrift.New(int32(max(1, len(n.fields))))
	}
	if n.nullable {
		e.RepetitionType = thrift.New(format.Optional)
	}
	if len(n.path) > 0 {
		e.Name = n.path[len(n.path)-1]
	}
	n.annotate(&e)
	return e
}

// annotate sets the logical type, and the converted type for readers that know only that.
func (n *node) annotate(e *format.SchemaElement) {
	set := func(converted deprecated.ConvertedType, logical format.LogicalTypeValue) {
		e.ConvertedType, e.LogicalType.Value = thrift.New(converted), logical
	}
	switch {
	case n.kind == datum.String || n.kind == datum.Enum || n.storedAs == asText: // pyarrow reads an ENUM as bytes
		set(deprecated.UTF8, &format.StringType{})
	case n.kind == datum.Array:
		set(deprecated.List, &format.ListType{})
	case n.kind == datum.Map:
		set(deprecated.Map, &format.MapType{})
	case n.clock != nil && n.clock.Family == datum.Date:
		set(deprecated.Date, &format.DateType{})
	case n.storedAs == asMicros:
		annotateTime(e, n.clock.In(time.Microsecond))
	case n.clock != nil:
		annotateTime(e, n.clock)
	case n.decimal != nil:
		decimal := &format.DecimalType{Scale: int32(n.decimal.scale), Precision: int32(n.decimal.precision)}
		set(deprecated.Decimal, decimal)
		e.Scale, e.Precision = thrift.New(decimal.Scale), thrift.New(decimal.Precision)
	}
}

var timeUnits = map[time.Duration]format.TimeUnitValue{
	time.Millisecond: &format.MilliSeconds{}, time.Microsecond: &format.MicroSeconds{}, time.Nanosecond: &format.NanoSeconds{},
}

func annotateTime(e *format.SchemaElement, k *datum.Clock) {
	unit, utc := format.TimeUnit{Value: timeUnits[k.Unit]}, k.Family == datum.Instant
	millis, micros := deprecated.TimestampMillis, deprecated.TimestampMicros
	e.LogicalType.Value = &format.TimestampType{IsAdjustedToUTC: utc, Unit: unit}
	if k.Family == datum.TimeOfDay {
		millis, micros = deprecated.TimeMillis, deprecated.TimeMicros
		e.LogicalType.Value = &format.TimeType{IsAdjustedToUTC: utc, Unit: unit}
	}
	switch k.Unit {
	case time.Millisecond:
		e.ConvertedType = thrift.New(millis)
	case time.Microsecond:
		e.ConvertedType = thrift.New(micros)
	}
}

// decimal is the logical type of an integer with scale digits after the point.
type decimal struct {
	precision, scale int
	bound            *big.Int // 10^precision
}

// decimalBytes hold any decimal, as big-endian two's complement.
const decimalBytes = 16

// width is the size of a value in its column: an INT32, an INT64 or a fixed array.
func (d *decimal) width() int {
	switch {
	case d.precision <= 9:
		return 4
	case d.precision <= 18:
		return 8
	}
	return d.bound.BitLen()/8 + 1
}

func (d *decimal) errTooLarge() error {
	return fmt.Errorf("the number has too many digits for decimal(%d,%d)", d.precision, d.scale)
}

// widen sign-extends Avro's bytes of a value, and checks its precision.
func (d *decimal) widen(raw []byte, scratch *big.Int) (wide [decimalBytes]byte, err error) {
	if len(raw) == 0 {
		return wide, errors.New("a decimal cannot have no bytes")
	}
	sign := byte(int8(raw[0]) >> 7)
	for len(raw) > decimalBytes && raw[0] == sign && byte(int8(raw[1])>>7) == sign {
		raw = raw[1:]
	}
	if len(raw) > decimalBytes {
		return wide, d.errTooLarge()
	}
	for i := range decimalBytes - len(raw) {
		wide[i] = sign
	}
	copy(wide[decimalBytes-len(raw):], raw)
	magnitude := wide
	if sign != 0 {
		negate(&magnitude)
	}
	if scratch.SetBytes(magnitude[:]).Cmp(d.bound) >= 0 {
		return wide, d.errTooLarge()
	}
	return wide, nil
}

func negate(v *[decimalBytes]byte) {
	high, low := ^binary.BigEndian.Uint64(v[:]), -binary.BigEndian.Uint64(v[8:])
	if low == 0 {
		high++
	}
	binary.BigEndian.PutUint64(v[:], high)
	binary.BigEndian.PutUint64(v[8:], low)
}

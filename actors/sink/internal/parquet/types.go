package parquet

import (
	"time"

	"github.com/sluicehq/sluice/internal/schema/datum"
)

// The numbers in this file are those of parquet.thrift.

// Physical types.
const (
	typeBoolean   = 0
	typeInt32     = 1
	typeInt64     = 2
	typeFloat     = 4
	typeDouble    = 5
	typeByteArray = 6
	typeFixed     = 7
)

// Repetitions.
const (
	required = 0
	optional = 1
	repeated = 2
)

// Converted types: the annotations that older readers know.
const (
	convertedUTF8            = 0
	convertedMap             = 1
	convertedList            = 3
	convertedDecimal         = 5
	convertedDate            = 6
	convertedTimeMillis      = 7 // and the next for microseconds
	convertedTimestampMillis = 9 // likewise
)

// Members of the LogicalType union.
const (
	logicalString    = 1
	logicalMap       = 2
	logicalList      = 3
	logicalDecimal   = 5
	logicalDate      = 6
	logicalTime      = 7
	logicalTimestamp = 8
)

// timeUnits are the members of the TimeUnit union.
var timeUnits = map[time.Duration]byte{time.Millisecond: 1, time.Microsecond: 2, time.Nanosecond: 3}

// physical returns the type of a leaf's column and the size of its values, 0 if it varies.
func (n *node) physical() (typ, width int) {
	if n.decimal != nil {
		width = n.decimal.width()
	}
	switch {
	case n.storedAs == asText:
	case n.kind == datum.Boolean:
		return typeBoolean, 1
	case n.kind == datum.Int || width == 4:
		return typeInt32, 4
	case n.kind == datum.Long || width == 8:
		return typeInt64, 8
	case n.kind == datum.Float:
		return typeFloat, 4
	case n.kind == datum.Double:
		return typeDouble, 8
	case n.decimal != nil:
		return typeFixed, width
	case n.kind == datum.Fixed:
		return typeFixed, n.size
	}
	return typeByteArray, 0
}

// elements adds the SchemaElements of n and its descendants, and returns their number.
func (n *node) elements(c *compact) int {
	c.structItem(func() { n.element(c) })
	count := 1
	for _, f := range n.fields {
		count += f.typ.elements(c)
	}
	if n.items == nil {
		return count
	}
	c.structItem(func() {
		c.i32(3, repeated)
		c.string(4, n.items.path[len(n.path)])
		c.i32(5, 1+int(n.kind-datum.Array))
	})
	if n.key != nil {
		count += n.key.elements(c)
	}
	return count + 1 + n.items.elements(c)
}

func (n *node) element(c *compact) {
	if n.kind < datum.Record {
		typ, width := n.physical()
		if c.i32(1, typ); typ == typeFixed {
			c.i32(2, width)
		}
	}
	if n.nullable {
		c.i32(3, optional)
	} else {
		c.i32(3, required)
	}
	if len(n.path) == 0 {
		c.string(4, "schema")
	} else {
		c.string(4, n.path[len(n.path)-1])
	}
	if n.kind >= datum.Record {
		c.i32(5, max(1, len(n.fields)))
	}
	n.annotate(c)
}

func (n *node) annotate(c *compact) {
	simple := func(converted int, logical byte) {
		c.i32(6, converted)
		fieldID(c, n.id)
		c.nested(10, func() { c.nested(logical, nil) })
	}
	switch {
	case n.kind == datum.String || n.kind == datum.Enum || n.storedAs == asText: // pyarrow reads an ENUM as bytes
		simple(convertedUTF8, logicalString)
	case n.kind == datum.Array:
		simple(convertedList, logicalList)
	case n.kind == datum.Map:
		simple(convertedMap, logicalMap)
	case n.clock != nil && n.clock.Family == datum.Date:
		simple(convertedDate, logicalDate)
	case n.storedAs == asMicros:
		annotateTime(c, n.clock.In(time.Microsecond), n.id)
	case n.clock != nil:
		annotateTime(c, n.clock, n.id)
	case n.decimal != nil:
		c.i32(6, convertedDecimal)
		c.i32(7, n.decimal.scale)
		c.i32(8, n.decimal.precision)
		fieldID(c, n.id)
		c.nested(10, func() {
			c.nested(logicalDecimal, func() {
				c.i32(1, n.decimal.scale)
				c.i32(2, n.decimal.precision)
			})
		})
	default:
		fieldID(c, n.id)
	}
}

func fieldID(c *compact, id int) {
	if id != 0 {
		c.i32(9, id)
	}
}

func annotateTime(c *compact, k *datum.Clock, id int) {
	converted, logical := convertedTimestampMillis, byte(logicalTimestamp)
	if k.Family == datum.TimeOfDay {
		converted, logical = convertedTimeMillis, logicalTime
	}
	if k.Unit != time.Nanosecond {
		c.i32(6, converted+int(timeUnits[k.Unit])-1)
	}
	fieldID(c, id)
	c.nested(10, func() {
		c.nested(logical, func() {
			c.bool(1, k.Family == datum.Instant) // isAdjustedToUTC
			c.nested(2, func() { c.nested(timeUnits[k.Unit], nil) })
		})
	})
}

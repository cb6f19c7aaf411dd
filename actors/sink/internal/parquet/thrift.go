package parquet

import "encoding/binary"

// compact builds a struct in Thrift's compact protocol, the encoding of Parquet's
// metadata. Field ids must ascend in steps of at most 15.
type compact struct {
	buf  []byte
	last byte // id of the previous field
}

// Types of the compact protocol.
const (
	thriftTrue   = 1
	thriftFalse  = 2
	thriftI32    = 5
	thriftI64    = 6
	thriftBinary = 8
	thriftList   = 9
	thriftStruct = 12
)

func (c *compact) field(id, typ byte) {
	c.buf = append(c.buf, (id-c.last)<<4|typ)
	c.last = id
}

func (c *compact) bool(id byte, v bool) {
	if v {
		c.field(id, thriftTrue)
	} else {
		c.field(id, thriftFalse)
	}
}

func (c *compact) i32(id byte, v int) {
	c.field(id, thriftI32)
	c.intItem(int64(int32(v)))
}

func (c *compact) i64(id byte, v int64) {
	c.field(id, thriftI64)
	c.intItem(v)
}

func (c *compact) string(id byte, v string) {
	c.field(id, thriftBinary)
	c.stringItem(v)
}

// nested adds a struct, whose fields fill adds. fill may be nil.
func (c *compact) nested(id byte, fill func()) {
	c.field(id, thriftStruct)
	c.structItem(fill)
}

// list begins a list. Its items follow.
func (c *compact) list(id, typ byte, size int) {
	c.field(id, thriftList)
	c.buf = append(c.buf, byte(min(size, 15))<<4|typ)
	if size >= 15 {
		c.buf = binary.AppendUvarint(c.buf, uint64(size))
	}
}

func (c *compact) intItem(v int64) { c.buf = binary.AppendVarint(c.buf, v) }

func (c *compact) stringItem(v string) {
	c.buf = append(binary.AppendUvarint(c.buf, uint64(len(v))), v...)
}

func (c *compact) structItem(fill func()) {
	outer := c.last
	if c.last = 0; fill != nil {
		fill()
	}
	c.buf, c.last = append(c.buf, 0), outer
}

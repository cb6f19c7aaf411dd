package formats

import (
	"encoding/binary"
	"errors"
	"unicode/utf8"

	"github.com/sluicehq/sluice/internal/schema"
)

var errMalformed = errors.New("the Avro datum ends early or is malformed")

// avroBound counts the values of a datum before the library builds them. The library limits
// only each array by itself: in an array of arrays of null, three bytes take 64 KiB.
// It also lets invalid UTF-8 and booleans pass.
type avroBound struct {
	in     []byte
	values int
	err    error
}

// check notes the first failure, and reports whether all is well.
func (d *avroBound) check(ok bool, err error) bool {
	if !ok && d.err == nil {
		d.err = err
	}
	return d.err == nil
}

func (d *avroBound) long() int64 {
	v, size := binary.Varint(d.in)
	if !d.check(size > 0, errMalformed) {
		return 0
	}
	d.in = d.in[size:]
	return v
}

func (d *avroBound) index(count int) (int64, bool) {
	i := d.long()
	return i, d.check(i >= 0 && i < int64(count), errMalformed)
}

func (d *avroBound) take(size int64) (v []byte) {
	if d.check(size >= 0 && size <= int64(len(d.in)), errMalformed) && d.check(size <= schema.MaxJSONBytes, errTooLarge) {
		v, d.in = d.in[:size], d.in[size:]
	}
	return v
}

func (d *avroBound) text() { d.check(utf8.Valid(d.take(d.long())), errNotUTF8) }

func (d *avroBound) skip(t *avroType, depth int) {
	if d.values++; !d.check(depth <= schema.MaxDepth, errTooDeep) || !d.check(d.values <= maxValues, errTooMany) {
		return
	}
	switch t.Type {
	case "boolean":
		v := d.take(1)
		d.check(v != nil && v[0] <= 1, errMalformed)
	case "int", "long":
		v := d.long()
		d.check(t.Type == "long" || v == int64(int32(v)), errMalformed)
	case "enum":
		d.index(len(t.Symbols))
	case "float":
		d.take(4)
	case "double":
		d.take(8)
	case "string":
		d.text()
	case "bytes", "fixed":
		size := int64(t.Size)
		if t.Type == "bytes" {
			size = d.long()
		}
		d.check(len(d.take(size)) <= maxDigits || !isDecimal(t), errMalformed)
	case "union":
		if i, ok := d.index(len(t.Branches)); ok {
			d.skip(&t.Branches[i], depth+1)
		}
	case "array", "map":
		d.skipItems(t, depth)
	case "record":
		for i := 0; i < len(t.Fields) && d.err == nil; i++ {
			if d.skip(&t.Fields[i].Type, depth+1); d.err != nil {
				d.err = inField(t.Fields[i].Name, d.err)
			}
		}
	}
}

func (d *avroBound) skipItems(t *avroType, depth int) {
	for count := d.long(); count != 0; count = d.long() {
		if count < 0 {
			count = -count
			d.long() // the block's size
		}
		for d.check(count > 0, errMalformed); count > 0 && d.err == nil; count-- {
			if t.Type == "map" {
				d.text()
			}
			d.skip(avroItems(t), depth+1)
		}
	}
}

package formats

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/twmb/avro"

	"github.com/sluicehq/sluice/internal/schema"
)

// avroClock is a logical type that is shown as text.
type avroClock struct {
	kind   string
	unit   time.Duration
	layout string
}

const (
	day         = 24 * time.Hour
	localLayout = "2006-01-02T15:04:05.999999999"
)

var avroClocks = map[string]*avroClock{
	"date":                   {"int", day, time.DateOnly},
	"timestamp-millis":       {"long", time.Millisecond, time.RFC3339Nano},
	"timestamp-micros":       {"long", time.Microsecond, time.RFC3339Nano},
	"timestamp-nanos":        {"long", time.Nanosecond, time.RFC3339Nano},
	"local-timestamp-millis": {"long", time.Millisecond, localLayout},
	"local-timestamp-micros": {"long", time.Microsecond, localLayout},
	"local-timestamp-nanos":  {"long", time.Nanosecond, localLayout},
}

func (c *avroClock) time(count int64) time.Time {
	if c.unit == day {
		return time.Unix(count*int64(day/time.Second), 0).UTC()
	}
	perSecond := int64(time.Second / c.unit)
	return time.Unix(count/perSecond, count%perSecond*int64(c.unit)).UTC()
}

// count is the inverse of time. It fails for a text that the type cannot hold exactly.
func (c *avroClock) count(text string) (count int64, ok bool) {
	t, err := time.Parse(c.layout, text)
	if count = t.Unix() / int64(day/time.Second); c.unit != day {
		count = t.Unix()*int64(time.Second/c.unit) + int64(t.Nanosecond())/int64(c.unit)
	}
	return count, err == nil && c.time(count).Equal(t)
}

var errMalformed = errors.New("the Avro datum ends early or is malformed")

// avroDecoder writes JSON as it reads, so that its memory is bounded by the limit of that text.
type avroDecoder struct {
	in, out []byte
	err     error
}

func (s *avroSchema) Decode(payload []byte) ([]byte, error) {
	if s.root.kind == "bytes" { // serializers write these without a length
		payload = appendAvroBytes(nil, payload)
	}
	d := avroDecoder{in: payload, out: make([]byte, 0, min(2*len(payload), 64<<10))}
	if d.value(s.root, 0); d.err == nil && len(d.in) > 0 {
		return nil, fmt.Errorf("%d bytes follow the Avro datum", len(d.in))
	}
	return d.out, d.err
}

func (s *avroSchema) Validate(payload []byte) error {
	_, err := s.Decode(payload)
	return err
}

// check notes the first failure, and reports whether all is well.
func (d *avroDecoder) check(ok bool, err error) bool {
	if !ok && d.err == nil {
		d.err = err
	}
	return d.err == nil
}

func (d *avroDecoder) long() int64 {
	v, size := binary.Varint(d.in)
	if !d.check(size > 0, errMalformed) {
		return 0
	}
	d.in = d.in[size:]
	return v
}

// take yields eight zeros after a failure, which are enough for any number.
func (d *avroDecoder) take(size int64) (v []byte) {
	if !d.check(size >= 0 && size <= int64(len(d.in)), errMalformed) || !d.check(size <= schema.MaxJSONBytes, errTooLarge) {
		return make([]byte, 8)
	}
	v, d.in = d.in[:size], d.in[size:]
	return v
}

func (d *avroDecoder) text() []byte {
	v := d.take(d.long())
	d.check(utf8.Valid(v), errNotUTF8)
	return v
}

func (d *avroDecoder) index(count int) (int64, bool) {
	i := d.long()
	return i, d.check(i >= 0 && i < int64(count), errMalformed)
}

func (d *avroDecoder) value(t *avroType, depth int) {
	if !d.check(depth <= schema.MaxDepth, errTooDeep) {
		return
	}
	switch t.kind {
	case "null":
		d.out = append(d.out, "null"...)
	case "boolean":
		b := d.take(1)[0]
		d.check(b <= 1, errMalformed)
		d.out = strconv.AppendBool(d.out, b == 1)
	case "int", "long":
		d.integer(t)
	case "float":
		d.out = appendFloat(d.out, float64(math.Float32frombits(binary.LittleEndian.Uint32(d.take(4)))), 32)
	case "double":
		d.out = appendFloat(d.out, math.Float64frombits(binary.LittleEndian.Uint64(d.take(8))), 64)
	case "string":
		d.out = appendString(d.out, d.text())
	case "bytes":
		d.bytes(t, d.take(d.long()))
	case "fixed":
		d.bytes(t, d.take(int64(t.size)))
	case "enum":
		if i, ok := d.index(len(t.symbols)); ok {
			d.out = appendString(d.out, t.symbols[i])
		}
	case "union":
		if i, ok := d.index(len(t.branches)); ok && t.tagged[i] {
			d.out = appendName(append(d.out, '{'), t.branches[i].tag())
			d.value(t.branches[i], depth+1)
			d.out = append(d.out, '}')
		} else if ok {
			d.value(t.branches[i], depth+1)
		}
	case "array":
		d.items(t, "[]", depth)
	case "map":
		d.items(t, "{}", depth)
	case "record":
		d.record(t, depth)
	}
	d.check(len(d.out) <= schema.MaxJSONBytes, errTooLarge)
}

func (d *avroDecoder) integer(t *avroType) {
	v := d.long()
	if d.check(t.kind == "long" || v == int64(int32(v)), errMalformed) && t.clock != nil {
		if at := t.clock.time(v); at.Year() >= 1 && at.Year() <= 9999 {
			d.out = append(at.AppendFormat(append(d.out, '"'), t.clock.layout), '"')
			return
		}
	}
	d.out = strconv.AppendInt(d.out, v, 10)
}

func (d *avroDecoder) bytes(t *avroType, v []byte) {
	if !t.decimal {
		d.out = appendBase64(d.out, v)
	} else if d.check(len(v) <= maxDigits, errMalformed) {
		d.out = append(d.out, avro.RatFromBytes(v, t.scale).FloatString(t.scale)...)
	}
}

func (d *avroDecoder) record(t *avroType, depth int) {
	d.out = append(d.out, '{')
	for _, f := range t.fields {
		d.out = appendName(d.out, f.name)
		if d.value(f.typ, depth+1); d.err != nil {
			d.err = inField(f.name, d.err)
			return
		}
	}
	d.out = append(d.out, '}')
}

func (d *avroDecoder) items(t *avroType, brackets string, depth int) {
	d.out = append(d.out, brackets[0])
	for count := d.long(); count != 0; count = d.long() {
		if count < 0 {
			count = -count
			d.long() // the block's size
		}
		for ; count > 0 && d.err == nil; count-- {
			if t.kind == "map" {
				d.out = appendName(d.out, d.text())
			} else {
				d.out = appendComma(d.out)
			}
			d.value(t.items, depth+1)
		}
	}
	d.out = append(d.out, brackets[1])
}

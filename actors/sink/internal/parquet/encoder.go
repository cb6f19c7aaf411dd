package parquet

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
)

// Encoder makes rows of event bodies. A Writer accepts every row that it returns. It is
// not safe for concurrent use.
type Encoder struct {
	// RejectUnknown makes a JSON member that the schema lacks an error.
	RejectUnknown bool
	// KeepUnknown has AppendUnknown return such members.
	KeepUnknown bool
	// Unknown is their number in the last row.
	Unknown int

	schema  *Schema
	checker shredder
	members [][]byte // a stack: for each open record, the JSON of each of its fields
	limit   int      // the length of dst at which the row is too large
	path    []byte   // of the open value, with KeepUnknown
	kept    []byte   // the unknown members, each after a comma
}

// NewEncoder returns an Encoder for rows of s.
func NewEncoder(s *Schema) *Encoder { return &Encoder{schema: s} }

// AppendAvro appends body if it is one datum of the schema. After an error dst is unchanged.
func (e *Encoder) AppendAvro(dst, body []byte) ([]byte, error) {
	if err := e.Check(body); err != nil {
		return dst, err
	}
	return append(dst, body...), nil
}

// AppendJSON appends the row of a JSON object. After an error dst is unchanged.
func (e *Encoder) AppendJSON(dst, body []byte) ([]byte, error) {
	if !json.Valid(body) {
		return dst, fmt.Errorf("the body is not JSON: %w", json.Unmarshal(body, new(struct{})))
	}
	e.limit = len(dst) + maxRowBytes
	e.Unknown, e.kept, e.path = 0, e.kept[:0], e.path[:0]
	out, err := e.value(dst, e.schema.root, bytes.TrimSpace(body))
	if err == nil {
		err = e.Check(out[len(dst):])
	}
	if err != nil {
		return dst, err
	}
	return out, nil
}

// Check fails unless row is one datum of the schema, within the limits.
func (e *Encoder) Check(row []byte) error {
	if len(row) > maxRowBytes {
		return errRowTooLarge
	}
	rest, err := e.checker.row(e.schema, row)
	if err == nil && len(rest) > 0 {
		return fmt.Errorf("%d bytes follow the Avro datum: it was written with another schema", len(rest))
	}
	return err
}

func (e *Encoder) value(dst []byte, n *node, value []byte) ([]byte, error) {
	if len(dst) > e.limit { // defaults can make a row much larger than its JSON
		return dst, errRowTooLarge
	}
	if n.nullable && value[0] == 'n' {
		return binary.AppendVarint(dst, 1-n.valueBranch), nil
	}
	if n.union {
		dst = binary.AppendVarint(dst, n.valueBranch)
	}
	switch {
	case n.json:
		return appendBytes(dst, value), nil
	case n.kind == kindRecord && value[0] == '{':
		return e.record(dst, n, value)
	case n.kind == kindMap && value[0] == '{', n.kind == kindArray && value[0] == '[':
		return e.items(dst, n, value)
	case n.kind == kindBoolean && (value[0] == 't' || value[0] == 'f'):
		return appendBool(dst, value[0] == 't'), nil
	case isNumber(value):
		return appendNumber(dst, n, value)
	case value[0] == '"':
		return appendString(dst, n, value)
	}
	return dst, mismatch(n, value)
}

func (e *Encoder) record(dst []byte, n *node, object []byte) (_ []byte, err error) {
	base := len(e.members)
	e.members = slices.Grow(e.members, len(n.fields))[:base+len(n.fields)]
	defer func() {
		clear(e.members[base:])
		e.members = e.members[:base]
	}()
	c, i := open(object), -1
	for key := c.next(); key != nil; key = c.next() {
		name, err := unquote(key)
		if err != nil {
			return dst, err
		}
		value, known := c.next(), true
		if i++; i >= len(n.fields) || n.fields[i].name != string(name) { // most are in order
			i, known = n.index[string(name)]
		}
		if known {
			e.members[base+i] = value
		} else if e.RejectUnknown {
			return dst, fmt.Errorf("the schema has no field %s", quote(name))
		} else if e.Unknown++; e.KeepUnknown {
			e.keep(name, value)
		}
	}
	for i, f := range n.fields {
		switch value := e.members[base+i]; {
		case value != nil:
			dst, err = below(e, f.name, dst, f.typ, value)
		case f.fallback != nil:
			dst = append(dst, f.fallback...)
		default:
			err = errors.New("it is missing, and has no default")
		}
		if err != nil {
			return dst, inField(f.name, err)
		}
	}
	return dst, nil
}

// items encodes an array or map as one block.
func (e *Encoder) items(dst []byte, n *node, container []byte) (_ []byte, err error) {
	var index [20]byte
	start, count := len(dst), 0
	c := open(container)
	for item := c.next(); item != nil; item = c.next() {
		if n.kind == kindArray {
			if dst, err = below(e, strconv.AppendInt(index[:0], int64(count), 10), dst, n.items, item); err != nil {
				return dst, inItem(count, err)
			}
		} else if key, err := unquote(item); err != nil {
			return dst, err
		} else if dst, err = below(e, key, appendBytes(dst, key), n.items, c.next()); err != nil {
			return dst, inEntry(key, err)
		}
		count++
	}
	if count > 0 {
		var room [binary.MaxVarintLen64]byte
		dst = slices.Insert(dst, start, binary.AppendVarint(room[:0], int64(count))...)
	}
	return append(dst, 0), nil
}

func appendNumber(dst []byte, n *node, number []byte) ([]byte, error) {
	switch {
	case n.decimal != nil:
		wide, err := n.decimal.parse(number)
		return appendDecimal(dst, n, wide), err
	case n.kind == kindInt || n.kind == kindLong:
		v, ok := parseInteger(number)
		if !ok {
			return dst, mismatch(n, number)
		}
		return binary.AppendVarint(dst, v), n.clock.checkUnit(v)
	case n.kind == kindFloat:
		if v, err := strconv.ParseFloat(string(number), 32); err == nil {
			return binary.LittleEndian.AppendUint32(dst, math.Float32bits(float32(v))), nil
		}
	case n.kind == kindDouble:
		if v, err := strconv.ParseFloat(string(number), 64); err == nil {
			return binary.LittleEndian.AppendUint64(dst, math.Float64bits(v)), nil
		}
	}
	return dst, mismatch(n, number)
}

// parseInteger also takes 1.0 and 1e3.
func parseInteger(number []byte) (int64, bool) {
	if v, err := strconv.ParseInt(string(number), 10, 64); err == nil {
		return v, true
	}
	digits, negative, err := scaleNumber(nil, number, 19, 0)
	if negative {
		digits = append([]byte("-"), digits...)
	}
	v, overflow := strconv.ParseInt(string(digits), 10, 64)
	return v, err == nil && overflow == nil
}

func appendString(dst []byte, n *node, value []byte) ([]byte, error) {
	text, err := unquote(value)
	switch {
	case err != nil:
		return dst, err
	case n.kind == kindString:
		return appendBytes(dst, text), nil
	case n.decimal != nil:
		return appendNumber(dst, n, text)
	case (n.kind == kindFloat || n.kind == kindDouble) && slices.Contains([]string{"NaN", "Infinity", "-Infinity"}, string(text)):
		return appendNumber(dst, n, text)
	case n.clock != nil:
		count, err := n.clock.parse(text)
		return binary.AppendVarint(dst, count), err
	case n.kind == kindEnum:
		if i, ok := n.index[string(text)]; ok {
			return binary.AppendVarint(dst, int64(i)), nil
		}
	case n.kind == kindBytes || n.kind == kindFixed:
		raw, err := base64.StdEncoding.AppendDecode(nil, text)
		if err == nil && n.kind == kindBytes {
			return appendBytes(dst, raw), nil
		}
		if err == nil && len(raw) == n.size {
			return append(dst, raw...), nil
		}
	}
	return dst, mismatch(n, value)
}

var wanted = [...]string{
	kindBoolean: "true or false", kindInt: "a 32-bit integer", kindLong: "a 64-bit integer", kindFloat: "a 32-bit float",
	kindDouble: "a 64-bit float", kindString: "a string", kindBytes: "a base64 string", kindEnum: "a symbol of the enum",
	kindRecord: "an object", kindArray: "an array", kindMap: "an object",
}

func mismatch(n *node, value []byte) error {
	want := wanted[n.kind]
	switch {
	case n.decimal != nil:
		want = "a decimal number"
	case n.clock != nil:
		want = "an integer or a time as a string"
	case n.kind == kindFixed:
		want = fmt.Sprintf("%d bytes as a base64 string", n.size)
	}
	return fmt.Errorf("want %s, got %s", want, describe(value))
}

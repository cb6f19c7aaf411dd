package formats

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strconv"

	"github.com/sluicehq/sluice/internal/schema"
)

// avroEncoder takes the JSON that avroDecoder writes. A union's value may also be wrapped in
// the name of its branch, as in Avro's own JSON encoding.
type avroEncoder struct {
	steps, depth int
	inDefault    bool // where bytes are one character each
}

func (s *avroSchema) Encode(dst, value []byte, _ string) ([]byte, error) {
	v, err := parseJSON(string(value))
	if err != nil {
		return nil, err
	}
	out, err := new(avroEncoder).value(nil, s.root, v)
	if err == nil && s.root.kind == "bytes" { // see Decode
		_, size := binary.Varint(out)
		out = out[size:]
	}
	return append(dst, out...), err
}

func appendAvroBytes[T string | []byte](dst []byte, v T) []byte {
	return append(binary.AppendVarint(dst, int64(len(v))), v...)
}

func (e *avroEncoder) value(dst []byte, t *avroType, v any) (_ []byte, err error) {
	e.steps++
	e.depth++
	defer func() { e.depth-- }()
	members, isObject := v.(object)
	items, isArray := v.([]any)
	switch {
	case e.steps > maxSteps:
		return nil, errTooComplex
	case e.depth > schema.MaxDepth:
		return nil, errTooDeep
	case len(dst) > schema.MaxJSONBytes:
		return nil, errTooLarge
	case t.kind == "union":
		return e.union(dst, t, v)
	case t.kind == "record" && isObject:
		return e.record(dst, t, members)
	case t.kind == "map" && isObject, t.kind == "array" && isArray:
		if count := len(members) + len(items); count > 0 {
			dst = binary.AppendVarint(dst, int64(count))
		}
		for _, m := range members {
			if dst, err = e.value(appendAvroBytes(dst, m.name), t.items, m.value); err != nil {
				return nil, inField(m.name, err)
			}
		}
		for i, item := range items {
			if dst, err = e.value(dst, t.items, item); err != nil {
				return nil, inField(strconv.Itoa(i), err)
			}
		}
		return append(dst, 0), nil
	case isObject, isArray:
		return nil, fmt.Errorf("want %s, got an object or array", t)
	}
	if out, ok := e.scalar(dst, t, v); ok {
		return out, nil
	}
	return nil, fmt.Errorf("want %s, got %.40s", cmp.Or(valueOf[string](t.attributes, "logicalType"), t.String()), printJSON(v))
}

func (e *avroEncoder) union(dst []byte, t *avroType, v any) ([]byte, error) {
	wraps := func(branch *avroType) bool { o, _ := v.(object); return len(o) == 1 && o[0].name == branch.tag() }
	if i := slices.IndexFunc(t.branches, wraps); i >= 0 && t.tagged[i] {
		return e.value(binary.AppendVarint(dst, int64(i)), t.branches[i], v.(object)[0].value)
	}
	failure := errors.New("no branch of the union fits")
	for i, branch := range t.branches {
		out, err := e.value(binary.AppendVarint(dst, int64(i)), branch, v)
		if err != nil && wraps(branch) {
			out, err = e.value(binary.AppendVarint(dst, int64(i)), branch, v.(object)[0].value)
		}
		if err == nil {
			return out, nil
		}
		if branch.kind != "null" {
			failure = err
		}
	}
	return nil, failure
}

func (e *avroEncoder) record(dst []byte, t *avroType, o object) (_ []byte, err error) {
	given, outer := o.toMap(), e.inDefault
	e.steps += len(o)
	defer func() { e.inDefault = outer }()
	for _, f := range t.fields {
		v, ok := given[f.name]
		delete(given, f.name)
		if e.inDefault = outer || !ok; !ok {
			v, ok = f.attributes.get("default")
		}
		if dst, err = e.value(dst, f.typ, v); err != nil && !ok {
			err = errors.New("it is missing, and has no default")
		}
		if err != nil {
			return nil, inField(f.name, err)
		}
	}
	for name := range given {
		return nil, fmt.Errorf("%s has no field %.100q", t, name)
	}
	return dst, nil
}

func (e *avroEncoder) scalar(dst []byte, t *avroType, v any) ([]byte, bool) {
	text, isText := v.(string)
	number, _ := v.(json.Number)
	if text == "NaN" || text == "Infinity" || text == "-Infinity" {
		number = json.Number(text)
	}
	switch t.kind {
	case "null":
		return dst, v == nil
	case "boolean":
		if v == true {
			return append(dst, 1), true
		}
		return append(dst, 0), v == false
	case "int", "long":
		n, err := number.Int64()
		ok := err == nil
		if isText && t.clock != nil {
			n, ok = t.clock.count(text)
		}
		return binary.AppendVarint(dst, n), ok && (t.kind == "long" || n == int64(int32(n)))
	case "float":
		f, err := strconv.ParseFloat(string(number), 32)
		return binary.LittleEndian.AppendUint32(dst, math.Float32bits(float32(f))), err == nil
	case "double":
		f, err := number.Float64()
		return binary.LittleEndian.AppendUint64(dst, math.Float64bits(f)), err == nil
	case "string":
		return appendAvroBytes(dst, text), isText
	case "enum":
		i := slices.Index(t.symbols, text)
		return binary.AppendVarint(dst, int64(i)), i >= 0
	case "bytes":
		raw, ok := e.bytes(t, v)
		return appendAvroBytes(dst, raw), ok
	case "fixed":
		raw, ok := e.bytes(t, v)
		return append(dst, raw...), ok && len(raw) == t.size
	}
	return nil, false
}

func (e *avroEncoder) bytes(t *avroType, v any) (raw []byte, ok bool) {
	text, isText := v.(string)
	switch {
	case e.inDefault:
		for _, r := range text {
			raw = append(raw, byte(r))
		}
		return raw, isText
	case t.decimal:
		return decimalBytes(t, fmt.Sprint(v))
	}
	raw, err := base64.StdEncoding.DecodeString(text)
	return raw, isText && err == nil
}

// decimalBytes is the unscaled value in two's complement. It never rounds.
func decimalBytes(t *avroType, text string) ([]byte, bool) {
	if !modest(text) || !json.Valid([]byte(text)) || t.size > maxDigits {
		return nil, false
	}
	r, ok := new(big.Rat).SetString(text)
	factor, _ := new(big.Rat).SetString("1e" + strconv.Itoa(t.scale))
	if !ok || !r.Mul(r, factor).IsInt() {
		return nil, false
	}
	n := r.Num()
	if len(bytes.TrimPrefix(n.Append(nil, 10), []byte("-"))) > t.attributes.int("precision") {
		return nil, false
	}
	size := max(n.BitLen()/8+1, t.size)
	if n.Sign() < 0 {
		n.Add(n, new(big.Int).Lsh(big.NewInt(1), uint(8*size)))
	}
	return n.FillBytes(make([]byte, size)), true
}

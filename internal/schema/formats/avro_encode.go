package formats

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strconv"

	"golang.org/x/text/encoding/charmap"

	"github.com/sluicehq/sluice/internal/schema"
)

func (s *avroSchema) Encode(dst, value []byte, _ string) (out []byte, _ error) {
	v, err := parseJSON(string(value))
	if err == nil {
		v, err = (&avroInput{avroSchema: s}).value(s.root, v, 0)
	}
	if err == nil {
		out, err = s.codec.Encode(v)
	}
	if err == nil && s.root.Type == "bytes" { // see datum
		_, size := binary.Varint(out)
		out = out[size:]
	}
	return append(dst, out...), err
}

// avroInput makes the library's values of the JSON that Decode prints. Given that JSON itself, the
// library would drop unknown fields, truncate times, store base64 as text, and expand defaults without a limit.
type avroInput struct {
	*avroSchema
	steps, size int
	exceeded    error // a limit
	inDefault   bool  // where bytes are one character each
}

func (in *avroInput) value(t *avroType, v any, depth int) (_ any, err error) {
	members, isObject := v.(object)
	items, isArray := v.([]any)
	switch in.steps += 1 + len(members); {
	case in.steps > maxSteps:
		in.exceeded = errTooComplex
	case depth > schema.MaxDepth:
		in.exceeded = errTooDeep
	case in.size > schema.MaxJSONBytes:
		in.exceeded = errTooLarge
	}
	switch {
	case in.exceeded != nil:
		return nil, in.exceeded
	case t.Type == "union":
		return in.union(t, v, depth+1)
	case t.Type == "record" && isObject:
		return in.record(t, members, depth+1)
	case t.Type == "map" && isObject:
		out := map[string]any{}
		for _, m := range members {
			in.size += len(m.name)
			if out[m.name], err = in.value(t.Values, m.value, depth+1); err != nil {
				return nil, inField(m.name, err)
			}
		}
		return out, nil
	case t.Type == "array" && isArray:
		out := []any{}
		for i, item := range items {
			if item, err = in.value(t.Items, item, depth+1); err != nil {
				return nil, inField(strconv.Itoa(i), err)
			}
			out = append(out, item)
		}
		return out, nil
	case isObject, isArray:
		return nil, fmt.Errorf("want %s, got an object or array", avroLabel(t))
	}
	if out, ok := in.scalar(t, v); ok {
		text, _ := v.(string)
		in.size += max(len(text), t.Size)
		return out, nil
	}
	return nil, fmt.Errorf("want %s, got %.40s", cmp.Or(t.LogicalType, avroLabel(t)), printJSON(v))
}

// union also takes a value that is wrapped in the name of its branch, as in Avro's own JSON encoding.
func (in *avroInput) union(t *avroType, v any, depth int) (any, error) {
	as := func(branch *avroType, v any) (any, error) {
		out, err := in.value(branch, v, depth)
		return map[string]any{avroTag(branch): out}, err
	}
	var named avroBranch
	wrapper, _ := v.(object)
	if len(wrapper) == 1 && !in.inDefault {
		if named = in.unions[t][wrapper[0].name]; named.tagged {
			return as(named.avroType, wrapper[0].value)
		}
	}
	failure := errors.New("no branch of the union fits")
	for i := range t.Branches {
		branch := &t.Branches[i]
		out, err := as(branch, v)
		if err != nil && branch == named.avroType {
			out, err = as(branch, wrapper[0].value)
		}
		if err == nil {
			return out, nil
		}
		if branch.Type != "null" {
			failure = err
		}
	}
	return nil, failure
}

func (in *avroInput) record(t *avroType, o object, depth int) (_ any, err error) {
	given, out, outer := o.toMap(), map[string]any{}, in.inDefault
	defer func() { in.inDefault = outer }()
	for i := range t.Fields {
		f := &t.Fields[i]
		v, ok := given[f.Name]
		delete(given, f.Name)
		if in.inDefault = outer || !ok; !ok {
			v, ok = f.Default, f.HasDefault
		}
		if out[f.Name], err = in.value(&f.Type, v, depth); err != nil && !ok {
			err = errors.New("it is missing, and has no default")
		}
		if err != nil {
			return nil, inField(f.Name, err)
		}
	}
	for name := range given {
		if !outer {
			return nil, fmt.Errorf("%s has no field %.100q", avroLabel(t), name)
		}
	}
	return out, nil
}

func (in *avroInput) scalar(t *avroType, v any) (any, bool) {
	text, isText := v.(string)
	number, _ := v.(json.Number)
	if text == "NaN" || text == "Infinity" || text == "-Infinity" || in.inDefault && isText && (t.Type == "float" || t.Type == "double") {
		number = json.Number(text)
	}
	switch t.Type {
	case "null":
		return v, v == nil
	case "boolean":
		return v, v == true || v == false
	case "int", "long":
		n, err := number.Int64()
		ok := err == nil
		if clock := clockOf(t); isText && clock != nil {
			n, ok = clock.count(text)
		}
		return n, ok && (t.Type == "long" || n == int64(int32(n)))
	case "float":
		f, err := strconv.ParseFloat(string(number), 32)
		return f, err == nil
	case "double":
		f, err := number.Float64()
		return f, err == nil
	case "string", "enum":
		return v, isText && (t.Type == "string" || slices.Contains(t.Symbols, text))
	case "bytes", "fixed":
		raw, err := base64.StdEncoding.DecodeString(text)
		if in.inDefault {
			raw, err = charmap.ISO8859_1.NewEncoder().Bytes([]byte(text))
		} else if isDecimal(t) {
			return decimal(t, fmt.Sprint(v))
		}
		return raw, isText && err == nil && (t.Type == "bytes" || len(raw) == t.Size)
	}
	return nil, false
}

// decimal reports whether t holds the number without rounding.
func decimal(t *avroType, text string) (*big.Rat, bool) {
	if !modest(text) || !json.Valid([]byte(text)) || t.Size > maxDigits {
		return nil, false
	}
	r, ok := new(big.Rat).SetString(text)
	unscaled, _ := new(big.Rat).SetString("1e" + strconv.Itoa(t.Scale))
	return r, ok && unscaled.Abs(unscaled.Mul(unscaled, r)).IsInt() && len(unscaled.Num().String()) <= t.Precision
}

package otlp

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode/utf8"
)

// In an event, a value that is not a string is plain JSON, which interceptors and the
// readers of files can use. A double always has a point or an exponent. What JSON lacks is
// an object with one of these keys, and a map's own key that begins with $ gets a second one.
const (
	bytesKey  = "$bytes"
	doubleKey = "$double"
)

var errTooDeep = fmt.Errorf("a value is nested more than %d levels deep", DepthMax)

func (v *value) appendPlain(dst []byte, depth int) (_ []byte, err error) {
	if (v.Array != nil || v.Map != nil) && depth >= DepthMax {
		return dst, errTooDeep
	}
	switch {
	case v.String != nil && utf8.ValidString(*v.String):
		return append(dst, marshal(*v.String)...), nil
	case v.String != nil:
		return (&value{Bytes: new([]byte(*v.String))}).appendPlain(dst, depth)
	case v.Bytes != nil:
		return fmt.Appendf(dst, `{%q:%q}`, bytesKey, base64.StdEncoding.EncodeToString(*v.Bytes)), nil
	case v.Bool != nil:
		return strconv.AppendBool(dst, *v.Bool), nil
	case v.Int != nil:
		return strconv.AppendInt(dst, int64(*v.Int), 10), nil
	case v.Double != nil:
		text, err := v.Double.MarshalJSON()
		if bytes.HasPrefix(text, []byte(`"`)) {
			return fmt.Appendf(dst, `{%q:%s}`, doubleKey, text), err
		}
		if !bytes.ContainsAny(text, ".e") {
			text = append(text, ".0"...)
		}
		return append(dst, text...), err
	case v.Array != nil:
		dst = append(dst, '[')
		for i := 0; i < len(v.Array.Values) && err == nil; i++ {
			dst, err = v.Array.Values[i].appendPlain(comma(dst, i), depth+1)
		}
		return append(dst, ']'), err
	case v.Map != nil:
		dst = append(dst, '{')
		for i := 0; i < len(v.Map.Values) && err == nil; i++ {
			key := v.Map.Values[i].Key
			if strings.HasPrefix(key, "$") {
				key = "$" + key
			}
			dst, err = v.Map.Values[i].Value.appendPlain(append(append(comma(dst, i), marshal(key)...), ':'), depth+1)
		}
		return append(dst, '}'), err
	}
	return append(dst, "null"...), nil
}

func comma(dst []byte, i int) []byte {
	if i > 0 {
		return append(dst, ',')
	}
	return dst
}

// parsePlain is the reverse of appendPlain. Anything else, such as text that an interceptor
// has rewritten, is a string.
func parsePlain(text []byte) value {
	if countElements(text) > ElementsMax {
		return textValue(text)
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	v, err := readPlain(d, 0)
	if _, end := d.Token(); err != nil || end != io.EOF {
		return textValue(text)
	}
	return v
}

func readPlain(d *json.Decoder, depth int) (value, error) {
	token, err := d.Token()
	switch t := token.(type) {
	case string:
		return value{String: &t}, nil
	case bool:
		return value{Bool: &t}, nil
	case json.Number:
		if n, err := t.Int64(); err == nil {
			return value{Int: new(integer(n))}, nil
		}
		f, err := t.Float64()
		return value{Double: new(double(f))}, err
	case json.Delim:
		if depth > DepthMax { // $bytes takes a level of its own
			return value{}, errTooDeep
		}
		if t == '{' {
			return readPlainObject(d, depth+1)
		}
		array := new(list[value])
		for d.More() {
			element, err := readPlain(d, depth+1)
			if err != nil {
				return value{}, err
			}
			array.Values = append(array.Values, element)
		}
		_, err := d.Token()
		return value{Array: array}, err
	}
	return value{}, err
}

func readPlainObject(d *json.Decoder, depth int) (value, error) {
	var pairs []keyValue
	for d.More() {
		token, keyErr := d.Token()
		v, err := readPlain(d, depth)
		if keyErr != nil || err != nil {
			return value{}, errors.Join(keyErr, err)
		}
		key, _ := token.(string)
		pairs = append(pairs, keyValue{key, v})
	}
	if _, err := d.Token(); err != nil {
		return value{}, err
	}
	if len(pairs) == 1 && pairs[0].Value.String != nil {
		switch text := *pairs[0].Value.String; pairs[0].Key {
		case bytesKey:
			b, err := base64.StdEncoding.DecodeString(text)
			return value{Bytes: &b}, err
		case doubleKey:
			f, err := strconv.ParseFloat(text, 64)
			return value{Double: new(double(f))}, err
		}
	}
	for i := range pairs {
		if strings.HasPrefix(pairs[i].Key, "$$") {
			pairs[i].Key = pairs[i].Key[1:]
		}
	}
	return value{Map: &list[keyValue]{pairs}}, nil
}

// textValue is a string, or bytes where protobuf would refuse the string.
func textValue(text []byte) value {
	if utf8.Valid(text) {
		return value{String: new(string(text))}
	}
	return value{Bytes: new(bytes.Clone(text))}
}

func validUTF8(s string) string { return strings.ToValidUTF8(s, "\uFFFD") }

package expression

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"strconv"
	"strings"
	"time"
	"unsafe"

	"github.com/sluicehq/sluice/actors/source/interceptor/internal/jsonscan"
)

// appendValue appends a result as it stands in a header or body.
func (b *budget) appendValue(dst []byte, v any) ([]byte, error) {
	switch v := v.(type) {
	case string:
		return append(dst, v...), b.use(len(v))
	case []byte:
		return append(dst, v...), b.use(len(v))
	case int:
		return strconv.AppendInt(dst, int64(v), 10), nil
	case float64:
		if math.IsNaN(v) || math.IsInf(v, 0) {
			return dst, errors.New("the result is not a finite number")
		}
		return strconv.AppendFloat(dst, v, 'f', -1, 64), nil
	case time.Time:
		return strconv.AppendInt(dst, v.UnixMilli(), 10), nil
	case time.Duration:
		return strconv.AppendInt(dst, v.Milliseconds(), 10), nil
	}
	text, err := b.toJSON(v)
	return append(dst, text...), err
}

// toJSON encodes v on one line.
func (b *budget) toJSON(v any) (string, error) {
	if err := b.useDeep(reflect.ValueOf(v), 0); err != nil {
		return "", err
	}
	var out bytes.Buffer
	e := json.NewEncoder(&out)
	e.SetEscapeHTML(false)
	err := e.Encode(v)
	return strings.TrimSuffix(out.String(), "\n"), err
}

// useDeep counts the size of v's encoding before it is made: v may hold one array many times.
func (b *budget) useDeep(v reflect.Value, depth int) error {
	if depth > jsonscan.DepthMax {
		return fmt.Errorf("the value is nested more than %d levels deep", jsonscan.DepthMax)
	}
	if v.Kind() == reflect.Interface {
		v = v.Elem()
	}
	err := b.use(elementSize)
	switch v.Kind() {
	case reflect.String:
		return b.use(v.Len())
	case reflect.Slice:
		for i := 0; i < v.Len() && err == nil; i++ {
			err = b.useDeep(v.Index(i), depth+1)
		}
	case reflect.Map:
		for it := v.MapRange(); err == nil && it.Next(); {
			if err = b.useDeep(it.Key(), depth+1); err == nil {
				err = b.useDeep(it.Value(), depth+1)
			}
		}
	default:
	}
	return err
}

// valueCounter is a jsonscan.Visitor.
type valueCounter int

func (*valueCounter) Enter(jsonscan.Span, []byte, int) {}
func (c *valueCounter) Leave(jsonscan.Span)            { *c++ }

// decodedValueSize is about what encoding/json allocates for one value.
const decodedValueSize = 4 * elementSize

// fromJSON decodes what the json interceptor accepts. Integers stay exact.
func (b *budget) fromJSON(text string) (any, error) {
	var values valueCounter
	scanner := jsonscan.Scanner{Visitor: &values}
	if !scanner.Scan(unsafe.Slice(unsafe.StringData(text), len(text))) {
		return nil, errors.New(scanner.Problem())
	}
	if err := b.use(len(text) + int(values)*decodedValueSize); err != nil {
		return nil, err
	}
	d := json.NewDecoder(strings.NewReader(text[scanner.Top().Start:]))
	d.UseNumber()
	var v any
	if err := d.Decode(&v); err != nil {
		return nil, err
	}
	return withNumbers(v), nil
}

// withNumbers replaces each json.Number with an int or a float64. One that fits neither stays,
// so that it is written as it was read.
func withNumbers(v any) any {
	switch v := v.(type) {
	case json.Number:
		if n, err := strconv.Atoi(string(v)); err == nil {
			return n
		}
		if f, err := v.Float64(); err == nil && strings.ContainsAny(string(v), ".eE") {
			return f
		}
	case []any:
		for i := range v {
			v[i] = withNumbers(v[i])
		}
	case map[string]any:
		for name := range v {
			v[name] = withNumbers(v[name])
		}
	}
	return v
}

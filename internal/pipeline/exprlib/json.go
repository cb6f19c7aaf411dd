// Package exprlib has what sluice adds to github.com/expr-lang/expr: JSON conversion within a memory
// budget, and time functions with a zone. The library's own date() takes a time without an offset,
// or with a name such as CET, for UTC; this one reads as package eventtime does.
package exprlib

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"unsafe"

	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
)

// ElementSize is what an element of an array or map counts as, in bytes.
const ElementSize = 16

// Charge takes bytes from a budget, and fails once it is used up.
type Charge func(bytes int) error

// Encode encodes v on one line. A float64 stays a fraction.
func Encode(v any, use Charge) (string, error) { return (*Spellings)(nil).Encode(v, use) }

// Encode is the function of that name, with the fractions that s knows as they were read.
func (s *Spellings) Encode(v any, use Charge) (string, error) {
	if err := Measure(v, use); err != nil {
		return "", err
	}
	var out bytes.Buffer
	e := json.NewEncoder(&out)
	e.SetEscapeHTML(false)
	err := e.Encode(s.encodable(v, 0))
	return strings.TrimSuffix(out.String(), "\n"), err
}

// Measure charges the size of v's encoding before it is made: v may hold one array many times.
func Measure(v any, use Charge) error { return measure(reflect.ValueOf(v), use, 0) }

func measure(v reflect.Value, use Charge, depth int) error {
	if depth > jsonscan.DepthMax {
		return fmt.Errorf("the value is nested more than %d levels deep", jsonscan.DepthMax)
	}
	if v.Kind() == reflect.Interface {
		v = v.Elem()
	}
	err := use(ElementSize)
	switch v.Kind() {
	case reflect.String:
		return use(v.Len())
	case reflect.Slice:
		for i := 0; i < v.Len() && err == nil; i++ {
			err = measure(v.Index(i), use, depth+1)
		}
	case reflect.Map:
		for it := v.MapRange(); err == nil && it.Next(); {
			if err = measure(it.Key(), use, depth+1); err == nil {
				err = measure(it.Value(), use, depth+1)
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
const decodedValueSize = 4 * ElementSize

// Decode decodes what the json interceptor accepts. Integers stay exact.
func Decode(text string, use Charge) (any, error) { return (*Spellings)(nil).Decode(text, use) }

// Decode is the function of that name, and notes the fractions in s.
func (s *Spellings) Decode(text string, use Charge) (any, error) {
	var values valueCounter
	scanner := jsonscan.Scanner{Visitor: &values}
	if !scanner.Scan(unsafe.Slice(unsafe.StringData(text), len(text))) {
		return nil, errors.New(scanner.Problem())
	}
	if err := use(len(text) + int(values)*decodedValueSize); err != nil {
		return nil, err
	}
	d := json.NewDecoder(strings.NewReader(text[scanner.Top().Start:]))
	d.UseNumber()
	var v any
	if err := d.Decode(&v); err != nil {
		return nil, err
	}
	return s.withNumbers(v, 0), nil
}

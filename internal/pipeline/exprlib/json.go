// Package exprlib has what sluice adds to github.com/expr-lang/expr: JSON conversion within a memory
// budget, and time functions with a zone. The library's own date() takes a time without an offset,
// or with a name such as CET, for UTC; this one reads as package eventtime does.
package exprlib

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"strconv"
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

// Spellings remembers how the fractions of decoded JSON were written, so that 1.10, and a decimal with
// more digits than a float64, pass through an expression unchanged. The zero value is ready to use.
//
// An expression works on plain float64s, so a fraction is recognized by its value, and by its place
// where two spellings have one value.
type Spellings struct {
	byValue map[uint64]string // "" where the spellings differ
	byPlace map[spelled]string
}

// place is a hash of a value's path.
type place uint64

type spelled struct {
	at   place
	bits uint64
}

const fnvPrime = 1099511628211

func (p place) member(name string) place {
	for i := range len(name) {
		p = (p ^ place(name[i])) * fnvPrime
	}
	return (p ^ '.') * fnvPrime
}

func (p place) item(i int) place { return (p ^ place(i) + '[') * fnvPrime }

// spellingsKept is the size above which the maps are not reused: clearing takes as long as they once were.
const spellingsKept = 1024

// Reset forgets all spellings.
func (s *Spellings) Reset() {
	if len(s.byPlace) > spellingsKept {
		*s = Spellings{}
	}
	clear(s.byValue)
	clear(s.byPlace)
}

// note works on nil.
func (s *Spellings) note(at place, f float64, text string) {
	if s == nil {
		return
	}
	if s.byValue == nil {
		s.byValue = map[uint64]string{}
		s.byPlace = map[spelled]string{}
	}
	bits := math.Float64bits(f)
	s.byPlace[spelled{at, bits}] = text
	if other, seen := s.byValue[bits]; seen && other != text {
		text = ""
	}
	s.byValue[bits] = text
}

// Fraction writes a finite f as it was read, or else with a point or an exponent. It works on nil.
func (s *Spellings) Fraction(f float64) string { return s.fraction(0, f) }

func (s *Spellings) fraction(at place, f float64) string {
	if s != nil {
		bits := math.Float64bits(f)
		if text := s.byPlace[spelled{at, bits}]; text != "" {
			return text
		}
		if text := s.byValue[bits]; text != "" {
			return text
		}
	}
	if size := math.Abs(f); size != 0 && (size < 1e-6 || size >= 1e21) {
		return strconv.FormatFloat(f, 'e', -1, 64)
	}
	text := strconv.FormatFloat(f, 'f', -1, 64)
	if !strings.Contains(text, ".") {
		text += ".0"
	}
	return text
}

// encodable copies v for encoding/json, which writes 10.0 as 10 and refuses the maps of fromPairs.
func (s *Spellings) encodable(v any, at place) any {
	switch v := v.(type) {
	case nil, string, int, bool, []byte:
		return v
	case float64:
		if math.IsNaN(v) || math.IsInf(v, 0) {
			return v // it is refused
		}
		return json.Number(s.fraction(at, v))
	case map[string]any:
		object := make(map[string]any, len(v))
		for name, member := range v {
			object[name] = s.encodable(member, at.member(name))
		}
		return object
	}
	switch value := reflect.ValueOf(v); {
	case value.Kind() == reflect.Map:
		object := map[string]any{}
		for key, member := range value.Seq2() {
			name := fmt.Sprint(key)
			object[name] = s.encodable(member.Interface(), at.member(name))
		}
		return object
	case value.Kind() == reflect.Slice && !value.IsNil():
		items := make([]any, value.Len())
		for i := range items {
			items[i] = s.encodable(value.Index(i).Interface(), at.item(i))
		}
		return items
	}
	return v
}

// withNumbers replaces each json.Number with an int or a float64. One that fits neither stays,
// so that it is written as it was read.
func (s *Spellings) withNumbers(v any, at place) any {
	switch v := v.(type) {
	case json.Number:
		if n, err := strconv.Atoi(string(v)); err == nil {
			return n
		}
		if f, err := v.Float64(); err == nil && strings.ContainsAny(string(v), ".eE") {
			s.note(at, f, string(v))
			return f
		}
	case []any:
		for i := range v {
			v[i] = s.withNumbers(v[i], at.item(i))
		}
	case map[string]any:
		for name := range v {
			v[name] = s.withNumbers(v[name], at.member(name))
		}
	}
	return v
}

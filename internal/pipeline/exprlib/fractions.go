package exprlib

import (
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"strconv"
	"strings"
)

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

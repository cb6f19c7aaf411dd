package typed

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/sluicehq/sluice/actors/sink/internal/escape"
	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/schema/datum"
	"github.com/sluicehq/sluice/persistence/record"
)

// RoomBytes is the room for schema.Schema.Read in which most records need no allocation.
const RoomBytes = 16 << 10

// Read is s.Read within the memory budget.
func Read(s schema.Schema, room, payload []byte) (v datum.Value, err error) {
	err = schema.Reading(len(payload), func() (err error) {
		v, err = s.Read(room, payload)
		return err
	})
	return v, err
}

// Fields are the values of the escapes %{body.PATH} for one event at a time. The zero value wants none.
type Fields struct {
	wanted map[string]wantedField

	opener  Opener
	scanner jsonscan.Scanner
	text    []byte // nil unless the body is plain JSON
	values  Values
	room    [RoomBytes]byte
	printed [256]byte
}

// Values are views of a body with a schema. The first that has a field gives it. Any may be zero.
type Values [3]datum.Value

type wantedField struct {
	spellings [][]jsonscan.Step
	scanned   int
}

var fieldEscape = regexp.MustCompile(`%\{(body(?:\.|\[)[^}]+)\}`)

// NewFields returns the fields that pattern names, or nil if it names none.
func NewFields(pattern string) *Fields {
	f := new(Fields)
	for _, match := range fieldEscape.FindAllStringSubmatch(pattern, -1) {
		_ = f.Want(match[1], pathOf(match[1])) // after an error it can only be a header
	}
	if len(f.wanted) == 0 {
		return nil
	}
	return f
}

// CheckFields fails for an escape of pattern that has neither a valid path nor the name of a header.
func CheckFields(pattern string) error {
	for _, match := range fieldEscape.FindAllStringSubmatch(pattern, -1) {
		if _, err := jsonscan.ParsePath(pathOf(match[1])); err != nil && escape.EscapeAt(match[0]) == "" {
			return fmt.Errorf("%s: %w", match[0], err)
		}
	}
	return nil
}

func pathOf(escapeName string) string { return "$" + strings.TrimPrefix(escapeName, "body") }

// Want makes name stand for the field at a path.
func (f *Fields) Want(name, path string) error {
	steps, err := jsonscan.ParsePath(path)
	if err != nil {
		return err
	}
	if f.wanted == nil {
		f.wanted = map[string]wantedField{}
	}
	f.wanted[name] = wantedField{jsonscan.Spellings(steps), f.scanner.Want(steps)}
	return nil
}

// Load moves to event i. A plain body that is not JSON has no fields.
func (f *Fields) Load(d *schema.Decoder, s *record.Slab, i int) error {
	f.Use(Values{})
	writer, payload, err := f.opener.Open(context.Background(), d, s, i)
	switch {
	case errors.Is(err, schema.ErrNoID):
		if f.scanner.Scan(s.Body(i)) {
			f.text = s.Body(i)
		}
		return nil
	case err != nil:
		return WithoutWaiting(err)
	}
	f.values[0], err = Read(writer, f.room[:], payload)
	return err
}

// Use is Load for a body that is read already. It works on nil.
func (f *Fields) Use(values Values) {
	if f != nil {
		f.text, f.values = nil, values
	}
}

// Value returns the field of an escape, or nil if it is missing or null. It is valid until the next call.
func (f *Fields) Value(name string) []byte {
	field, ok := f.wanted[name]
	switch {
	case !ok:
		return nil
	case f.text != nil:
		span := f.scanner.Field(field.scanned)
		return textOf(f.text[span.Start:span.End])
	}
	return Text(f.printed[:0], f.values.find(field.spellings))
}

// Time is Value, but nil for a typed time that has no date, such as "infinity" or a time of day.
// Those print as counts, which would be read in another unit.
func (f *Fields) Time(name string) []byte {
	v := f.values.find(f.wanted[name].spellings)
	if v.Data == nil {
		return f.Value(name)
	}
	v = v.Interpreted()
	text, err := v.AppendJSON(f.printed[:0])
	if err != nil || v.Branch().Type.Target().Clock != nil && text[0] != '"' {
		return nil
	}
	return textOf(text)
}

func (all *Values) find(spellings [][]jsonscan.Step) datum.Value {
	for _, v := range all {
		for _, path := range spellings {
			if v, ok := find(v, path); ok {
				return v
			}
		}
	}
	return datum.Value{}
}

func find(v datum.Value, path []jsonscan.Step) (_ datum.Value, ok bool) {
	ok = v.Data != nil
	for i := 0; ok && i < len(path); i++ {
		if step := path[i]; step.Index < 0 {
			v, ok = v.Member(step.Name)
		} else {
			v, ok = v.Item(step.Index)
		}
	}
	return v, ok
}

// Text returns what is at a path of v as JSON, a string without its quotes, or nil for null. It may use room.
func Text(room []byte, v datum.Value, path ...string) []byte {
	ok := v.Data != nil
	for i := 0; ok && i < len(path); i++ {
		v, ok = v.Member(path[i])
	}
	if ok {
		if text, err := v.Interpreted().AppendJSON(room); err == nil {
			return textOf(text)
		}
	}
	return nil
}

func textOf(value []byte) []byte {
	if string(value) == "null" {
		return nil
	}
	return unquoted(value)
}

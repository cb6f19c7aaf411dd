package typed

import (
	"context"
	"regexp"

	"github.com/sluicehq/sluice/actors/internal/jsonscan"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/persistence/record"
)

// Fields are the values of the escapes %{body.PATH} for one event at a time.
type Fields struct {
	scanner jsonscan.Scanner
	wanted  map[string]int
	text    []byte // nil unless the body is JSON
}

var fieldEscape = regexp.MustCompile(`%\{(body\.([\w.-]+))\}`)

// NewFields returns the fields that pattern names, or nil if it names none.
func NewFields(pattern string) *Fields {
	f := &Fields{wanted: map[string]int{}}
	for _, match := range fieldEscape.FindAllStringSubmatch(pattern, -1) {
		if path, err := jsonscan.ParsePath(match[2]); err == nil { // else it can only be a header
			f.wanted[match[1]] = f.scanner.Want(path)
		}
	}
	if len(f.wanted) == 0 {
		return nil
	}
	return f
}

// Load moves to event i. A plain body that is not JSON has no fields.
func (f *Fields) Load(d *schema.Decoder, s *record.Slab, i int) error {
	text, err := Body(context.Background(), d, s, i)
	if f.text = nil; err != nil {
		return err
	}
	if f.scanner.Scan(text) {
		f.text = text
	}
	return nil
}

// Value returns the field of an escape, or nil if it is missing or null.
func (f *Fields) Value(name string) []byte {
	n, ok := f.wanted[name]
	if !ok || f.text == nil {
		return nil
	}
	span := f.scanner.Field(n)
	if value := f.text[span.Start:span.End]; string(value) != "null" {
		return unquoted(value)
	}
	return nil
}

// Package typed reads the key and body of an event that came from a topic, with or without a schema id.
package typed

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"unicode/utf8"

	"github.com/sluicehq/sluice/actors/internal/jsonscan"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/persistence/record"
)

// IsTombstone reports whether event i has no body. Events do not tell null from empty.
func IsTombstone(s *record.Slab, i int) bool {
	if len(s.Body(i)) > 0 {
		return false
	}
	_, typed := s.Header(i, schema.ValueHeader) // a Protobuf message of defaults has no bytes
	return !typed
}

// Body is the body, as JSON if it has a schema id.
func Body(ctx context.Context, d *schema.Decoder, s *record.Slab, i int) ([]byte, error) {
	id, _ := s.Header(i, schema.ValueHeader)
	return decode(ctx, d, s.Body(i), id)
}

// decode does not wait for a registry that nobody has set: these sinks also take plain JSON,
// and one binary record must not stop them.
func decode(ctx context.Context, d *schema.Decoder, data, id []byte) ([]byte, error) {
	text, err := d.JSON(ctx, data, id)
	if errors.Is(err, schema.ErrNoRegistry) {
		err = fmt.Errorf("it has a schema id, and %v", err)
	}
	return text, err
}

// Key is the key as text. One with a schema id is JSON, and a string then has no quotes.
func Key(ctx context.Context, d *schema.Decoder, s *record.Slab, i int) (key []byte, ok bool, err error) {
	if key, ok = s.Header(i, "key"); !ok {
		return nil, false, nil
	}
	id, _ := s.Header(i, schema.KeyHeader)
	if _, _, typed := schema.Split(key, id); typed {
		if key, err = decode(ctx, d, key, id); err != nil {
			return nil, true, fmt.Errorf("decode the key: %w", err)
		}
		key = unquoted(key)
	}
	if !utf8.Valid(key) {
		return nil, true, errors.New("the key is not UTF-8 text")
	}
	return key, true, nil
}

func unquoted(value []byte) []byte {
	if len(value) > 1 && value[0] == '"' {
		return jsonscan.Unescape(nil, value[1:len(value)-1])
	}
	return value
}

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

// Package typed reads the key and body of an event that came from a topic, with or without a schema id.
package typed

import (
	"context"
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/sluicehq/sluice/actors/internal/jsonscan"
	"github.com/sluicehq/sluice/actors/internal/recordfield"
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

// Open returns the schema that wrote the body, and its payload.
func Open(ctx context.Context, d *schema.Decoder, s *record.Slab, i int) (schema.Schema, []byte, error) {
	id, _ := s.Header(i, schema.ValueHeader)
	return d.Open(ctx, s.Body(i), id)
}

// Body is the body, as JSON if it has a schema id.
func Body(ctx context.Context, d *schema.Decoder, s *record.Slab, i int) ([]byte, error) {
	id, _ := s.Header(i, schema.ValueHeader)
	return decode(ctx, d, s.Body(i), id)
}

func decode(ctx context.Context, d *schema.Decoder, data, id []byte) ([]byte, error) {
	text, err := d.JSON(ctx, data, id)
	return text, withoutWaiting(err)
}

// withoutWaiting does not wait for a registry that nobody has set: these sinks also take plain JSON,
// and one binary record must not stop them.
func withoutWaiting(err error) error {
	if errors.Is(err, schema.ErrNoRegistry) {
		return fmt.Errorf("it has a schema id, and %v", err)
	}
	return err
}

// Key is the key as text. One with a schema id is JSON, and a string then has no quotes.
func Key(ctx context.Context, d *schema.Decoder, s *record.Slab, i int) (key []byte, ok bool, err error) {
	if key, ok = recordfield.Get(s, i, "key"); !ok {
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

// Versions returns the versions of the subject of the body's schema; see schema.Decoder.Versions.
func Versions(ctx context.Context, d *schema.Decoder, s *record.Slab, i int) ([]schema.Schema, error) {
	id, _ := s.Header(i, schema.ValueHeader)
	topic, _ := s.Header(i, "topic")
	return d.Versions(ctx, string(topic), s.Body(i), id)
}

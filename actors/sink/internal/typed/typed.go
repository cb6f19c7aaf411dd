// Package typed reads the key and body of an event that came from a topic, with or without a schema id.
package typed

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"unicode/utf8"
	"unique"

	"github.com/sluicehq/sluice/actors/internal/recordfield"
	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/schema/datum"
	"github.com/sluicehq/sluice/internal/schema/formats"
	"github.com/sluicehq/sluice/internal/text/textfile"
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

// ofTopic is the decoder for the topic of event i.
func ofTopic(d *schema.Decoder, s *record.Slab, i int) schema.TopicDecoder {
	return d.Topic(unique.Make(string(recordfield.Topic(s, i))).Value()) // allocates nothing
}

// Opener finds the schemas of bodies. It remembers the last topic, and is not safe for concurrent use.
type Opener struct{ topic string }

// Open returns the schema that wrote the body, and its payload.
func (o *Opener) Open(ctx context.Context, d *schema.Decoder, s *record.Slab, i int) (schema.Schema, []byte, error) {
	if topic := recordfield.Topic(s, i); string(topic) != o.topic {
		o.topic = string(topic)
	}
	id, _ := s.Header(i, schema.ValueHeader)
	return d.Topic(o.topic).Open(ctx, s.Body(i), id)
}

// Body is the body, as JSON if it has a schema id.
func Body(ctx context.Context, d *schema.Decoder, s *record.Slab, i int) ([]byte, error) {
	id, _ := s.Header(i, schema.ValueHeader)
	text, err := ofTopic(d, s, i).JSON(ctx, s.Body(i), id)
	return text, WithoutWaiting(err)
}

// ReadPlain returns a body that is JSON without a schema. input names the setting that would allow others.
func ReadPlain(body []byte, input string) (datum.Value, error) {
	v, err := datum.FromJSON(datum.Any, textfile.TrimBOM(body))
	switch {
	case err != nil && bytes.HasPrefix(body, []byte{0}):
		return v, fmt.Errorf("the body is %w; if it has a schema id, set %s = registry", err, input)
	case err != nil:
		return v, fmt.Errorf("the body is %w; a parse interceptor makes JSON of text", err)
	case !utf8.Valid(body):
		return v, fmt.Errorf("%w; convert it, or give the source that read it its charset", datum.ErrNotUTF8)
	}
	return v, nil
}

// WithoutWaiting does not wait for a registry that nobody has set: these sinks also take plain JSON,
// and one binary record must not stop them.
func WithoutWaiting(err error) error {
	if errors.Is(err, schema.ErrNoRegistry) {
		return fmt.Errorf("it has a schema id, and %v", err)
	}
	return err
}

// binaryPrefix precedes the hex digits of a binary key. The result begins like a schema id,
// which no key that stays as it is does, so two keys without a schema never share a text.
const binaryPrefix = "\x000x"

// Key is the key as text. One with a schema is JSON, and a string then has no quotes.
func Key(ctx context.Context, d *schema.Decoder, s *record.Slab, i int) (key []byte, ok bool, err error) {
	if key, ok = recordfield.Get(s, i, "key"); !ok {
		return nil, false, nil
	}
	r := schema.Record{Key: key, Value: s.Body(i)}
	r.KeyID, _ = s.Header(i, schema.KeyHeader)
	if _, _, hasID := schema.Split(key, r.KeyID); hasID {
		r.ValueID, _ = s.Header(i, schema.ValueHeader)
		switch text, err := ofTopic(d, s, i).Key(ctx, r); {
		case err == nil:
			if text = unquoted(text); utf8.Valid(text) {
				return text, true, nil
			}
		case !errors.Is(err, schema.ErrNoID):
			return nil, true, fmt.Errorf("decode the key: %w", WithoutWaiting(err))
		}
	} else if utf8.Valid(key) {
		return key, true, nil
	}
	return hex.AppendEncode([]byte(binaryPrefix), key), true, nil
}

func unquoted(value []byte) []byte {
	if len(value) > 1 && value[0] == '"' {
		return jsonscan.Unescape(nil, value[1:len(value)-1])
	}
	return value
}

// Versions returns the named types in the versions of the subject of the body's schema; see schema.TopicDecoder.Versions.
func Versions(ctx context.Context, d *schema.Decoder, s *record.Slab, i int) (types []*datum.Type, _ error) {
	id, _ := s.Header(i, schema.ValueHeader)
	versions, err := ofTopic(d, s, i).Versions(ctx, s.Body(i), id)
	for _, version := range versions {
		if typ := formats.NamedTypes(version); typ != nil {
			types = append(types, typ)
		}
	}
	return types, err
}

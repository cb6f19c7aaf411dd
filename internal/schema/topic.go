package schema

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
)

// TopicDecoder reads the records of a topic, whose subjects say which context an id is of.
type TopicDecoder struct {
	d     *Decoder
	topic string
}

// Topic returns the decoder for a topic; "" is an unknown one.
func (d *Decoder) Topic(name string) TopicDecoder { return TopicDecoder{d, name} }

// Open is that of an unknown topic.
func (d *Decoder) Open(ctx context.Context, data, header []byte) (Schema, []byte, error) {
	return d.Topic("").Open(ctx, data, header)
}

// JSON is that of an unknown topic.
func (d *Decoder) JSON(ctx context.Context, data, header []byte) ([]byte, error) {
	return d.Topic("").JSON(ctx, data, header)
}

// Show is that of an unknown topic.
func (d *Decoder) Show(ctx context.Context, data, header []byte) ([]byte, *Decoding) {
	return d.Topic("").Show(ctx, data, header)
}

// candidate is a schema that may have written a record.
type candidate struct {
	Schema
	*holder
	format string
}

func (a *answer) first() (candidate, error) {
	h := &a.holders[0]
	if h.parsed.err != nil {
		return candidate{}, h.parsed.err
	}
	return candidate{h.parsed.schemas[0], h, h.parsed.format}, nil
}

// fit fails unless the schema accounts for all of a payload.
func (c candidate) fit(ctx context.Context, payload []byte) error {
	if open, ok := c.Schema.(WithUnknownFields); ok && !open.Declares(payload) {
		return cmp.Or(c.validate(ctx, payload), errors.New("it has fields that the schema lacks"))
	}
	return c.validate(ctx, payload)
}

// writer returns the schema that wrote a payload. Of several, all that it fits must read it alike.
func (a *answer) writer(ctx context.Context, payload []byte) (chosen candidate, _ error) {
	if p := a.holders[0].parsed; len(p.schemas) <= 1 && !slices.ContainsFunc(a.holders[1:], func(h holder) bool { return h.parsed != p }) {
		return a.first()
	}
	var misfit error
	for i := range a.holders {
		h := &a.holders[i]
		if h.parsed.err != nil {
			return candidate{}, fmt.Errorf("%w: id %s is in several contexts, and in %q: %w", ErrAmbiguous, h.id, h.context, h.parsed.err)
		}
		for _, s := range h.parsed.schemas {
			c := candidate{s, h, h.parsed.format}
			switch err := c.fit(ctx, payload); {
			case Retryable(err):
				return candidate{}, err
			case err != nil:
				misfit = cmp.Or(misfit, err)
			case chosen.Schema == nil:
				chosen = c
			default:
				if err := readAlike(ctx, chosen, c, payload); err != nil {
					return candidate{}, err
				}
			}
		}
	}
	if chosen.Schema == nil {
		return chosen, fmt.Errorf("it fits none of the schemas that id %s may mean: %w", a.holders[0].id, misfit)
	}
	return chosen, nil
}

func readAlike(ctx context.Context, a, b candidate, payload []byte) error {
	one, err := a.decode(ctx, payload)
	if err != nil {
		return err
	}
	switch other, err := b.decode(ctx, payload); {
	case err != nil || bytes.Equal(one, other):
		return err
	case a.holder == b.holder:
		return fmt.Errorf("%w: the references of schema %s define one name twice, and the record fits both definitions", ErrAmbiguous, a.id)
	}
	return fmt.Errorf("%w: id %s is in the contexts %q and %q, and the record fits both; to choose, end the URL of --schema-registry in /contexts/.NAME",
		ErrAmbiguous, a.id, a.context, b.context)
}

func (t TopicDecoder) open(ctx context.Context, kind queryKind, data, header []byte) (candidate, []byte, error) {
	id, payload, ok := Split(data, header)
	if !ok {
		return candidate{}, nil, ErrNoID
	}
	a, err := t.d.get(ctx, query{kind, id, t.topic})
	if err != nil {
		return candidate{}, payload, err
	}
	c, err := a.writer(ctx, payload)
	return c, payload, err
}

// Open returns the schema and payload of a value; see Split.
func (t TopicDecoder) Open(ctx context.Context, data, header []byte) (Schema, []byte, error) {
	c, payload, err := t.open(ctx, valueSchemas, data, header)
	return c.Schema, payload, err
}

// JSON decodes a value. One without an id is returned as it is.
func (t TopicDecoder) JSON(ctx context.Context, data, header []byte) ([]byte, error) {
	c, payload, err := t.open(ctx, valueSchemas, data, header)
	switch {
	case errors.Is(err, ErrNoID):
		return data, nil
	case err != nil:
		return nil, err
	}
	return c.decode(ctx, payload)
}

// Decoding says how a key or value with a schema id is shown.
type Decoding struct {
	ID string `json:"id"`
	// Error is why it is shown as bytes, and not as JSON.
	Error string `json:"error,omitempty"`
	// Unavailable says that Error is an outage of the registry.
	Unavailable bool `json:"unavailable,omitempty"`
}

// Decoded reports whether JSON has taken the place of the bytes. It works on nil.
func (d *Decoding) Decoded() bool { return d != nil && d.Error == "" }

// Explain adds to a filter's error why the value was not decoded, if it was not.
func (d *Decoding) Explain(err error) error {
	if err == nil || d == nil || d.Error == "" {
		return err
	}
	return fmt.Errorf("%w (%s)", err, d)
}

func (d *Decoding) String() string {
	if d.Error == "" {
		return "decoded with schema " + d.ID
	}
	return "not decoded with schema " + d.ID + ": " + d.Error
}

// Show returns a value as JSON if it can, and else as it is. The Decoding is nil if it has no id.
func (t TopicDecoder) Show(ctx context.Context, data, header []byte) ([]byte, *Decoding) {
	return show(data, header, func() ([]byte, error) { return t.JSON(ctx, data, header) })
}

// ShowKey is Show for a key.
func (t TopicDecoder) ShowKey(ctx context.Context, r Record) ([]byte, *Decoding) {
	return show(r.Key, r.KeyID, func() ([]byte, error) { return t.Key(ctx, r) })
}

func show(data, header []byte, decode func() ([]byte, error)) ([]byte, *Decoding) {
	id, _, ok := Split(data, header)
	if !ok || data == nil {
		return data, nil
	}
	text, err := decode()
	switch {
	case errors.Is(err, ErrNoID):
		return data, nil
	case err != nil:
		return data, &Decoding{ID: id.String(), Error: err.Error(), Unavailable: errors.Is(err, ErrUnavailable)}
	}
	return text, &Decoding{ID: id.String()}
}

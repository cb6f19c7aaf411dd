package filter

import (
	"context"

	"github.com/sluicehq/sluice/internal/schema"
)

// Decode replaces a key or value that has a schema id by its JSON, and says how that went.
// The record's topic is that of its header "topic".
func (r *Record) Decode(ctx context.Context, d *schema.Decoder) (key, value *schema.Decoding) {
	return r.DecodeFrom(ctx, d, string(r.lastHeader("topic")))
}

// DecodeFrom is Decode for a record of a known topic.
func (r *Record) DecodeFrom(ctx context.Context, d *schema.Decoder, topic string) (key, value *schema.Decoding) {
	stored := schema.Record{Key: r.Key, KeyID: r.lastHeader(schema.KeyHeader), Value: r.Value, ValueID: r.lastHeader(schema.ValueHeader)}
	r.Key, key = d.Topic(topic).ShowKey(ctx, stored)
	r.Value, value = d.Topic(topic).Show(ctx, stored.Value, stored.ValueID)
	return key, value
}

func (r *Record) lastHeader(name string) (value []byte) {
	for _, h := range r.Headers {
		if h.Key == name {
			value = h.Value
		}
	}
	return value
}

package filter

import (
	"context"

	"github.com/sluicehq/sluice/internal/schema"
)

// Decode replaces a key or value that has a schema id by its JSON, and says how that went.
func (r *Record) Decode(ctx context.Context, d *schema.Decoder) (key, value *schema.Decoding) {
	var keyID, valueID []byte
	for _, h := range r.Headers {
		switch h.Key {
		case schema.KeyHeader:
			keyID = h.Value
		case schema.ValueHeader:
			valueID = h.Value
		}
	}
	r.Key, key = d.Show(ctx, r.Key, keyID)
	r.Value, value = d.Show(ctx, r.Value, valueID)
	if value == nil && keyID == nil && !key.Decoded() && (key == nil || !key.Unavailable) {
		key = nil // more likely a big-endian number than an id
	}
	return key, value
}

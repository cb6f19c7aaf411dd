package channel

import (
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// compressMin is the size below which a codec's own header eats what it saves.
const compressMin = 256

// Append encodes batch for the channel's log. The payload is a buffer of record.GetBuffer.
//
// A large batch is never compressed: a restart knows only the stored size, and must find
// it large. That also bounds what a read decompresses.
func (spec *Spec) Append(batch *record.Slab) (persistence.Append, error) {
	size, codec := batch.EncodedSize(), spec.Compression
	if size < compressMin || size >= largeBatch {
		codec = record.None
	}
	payload, err := batch.Encode(record.GetBuffer(size), codec)
	if err == nil && len(payload) > size {
		payload, err = batch.Encode(payload[:0], record.None)
	}
	return persistence.Append{Log: spec.Log, Count: batch.Len(), Payload: payload, MaxTime: batch.Time(), Summed: true}, err
}

package mux

import (
	"encoding/binary"
	"fmt"

	"github.com/sluicehq/sluice/internal/encoding/compression"
)

const (
	minCompressBytes = 256
	// maxRatio bounds the work that a byte from the peer can cause. A sender pads what shrinks more.
	maxRatio = 128
	// skippableFrame begins padding, and is followed by its length (RFC 8878, section 3.1.2).
	skippableFrame = 0x184D2A50
)

// decompress serves all connections of a process.
var decompress = compression.SharedZstdDecoder(compression.ZstdLimits{Bytes: MaxMessageBytes, Concurrency: 1, WithinCap: true})

// pack returns the message compressed and its former size, or itself and 0 if that saves nothing.
func pack(message []byte) (packed []byte, expanded uint32) {
	if len(message) < minCompressBytes {
		return message, 0
	}
	packed = compression.FleetZstd(nil, message)
	if missing := len(message)/maxRatio + 1 - len(packed); missing > 0 {
		packed = binary.LittleEndian.AppendUint32(packed, skippableFrame)
		packed = binary.LittleEndian.AppendUint32(packed, uint32(missing))
		packed = append(packed, make([]byte, missing)...)
	}
	if len(packed) >= len(message) {
		return message, 0
	}
	return packed, uint32(len(message))
}

func unpack(packed []byte, expanded uint32) ([]byte, error) {
	if limit := min(len(packed)*maxRatio, MaxMessageBytes); int64(expanded) > int64(limit) {
		return nil, fmt.Errorf("%d compressed bytes expand to %d, and the limit is %d", len(packed), expanded, limit)
	}
	message, err := decompress(make([]byte, 0, expanded), packed)
	if err != nil {
		return nil, fmt.Errorf("decompress a message: %w", err)
	}
	if len(message) != int(expanded) {
		return nil, fmt.Errorf("a message expands to %d bytes, not to the %d announced", len(message), expanded)
	}
	return message, nil
}

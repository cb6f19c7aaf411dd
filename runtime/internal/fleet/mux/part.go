package mux

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/sluicehq/sluice/internal/encoding/compression"
)

// The numbers go over the wire.
const (
	kindPart byte = 1
	kindAck  byte = 2 // has only Kind and Number
)

const (
	ackBytes    = 1 + 4
	headerBytes = ackBytes + 4*4
	// What a sender that keeps to its own limits can have incomplete, with one urgent message.
	maxIncomplete      = maxBegun + 1
	maxIncompleteBytes = maxBegunBytes + MaxMessageBytes + maxBegun*smallBytes + maxUrgentBytes
)

// header begins a part, in big-endian order. A Size of 0 cancels the message.
type header struct {
	Kind     byte
	Number   uint32 // counts the sender's parts, so that a lost one is noticed
	ID       uint32 // of the message
	Size     uint32 // of the message as it is sent
	Offset   uint32 // of this part in it
	Expanded uint32 // the size after decompression; 0 if it is not compressed
}

func (h header) append(b []byte) []byte {
	b = binary.BigEndian.AppendUint32(append(b, h.Kind), h.Number)
	if h.Kind == kindAck {
		return b
	}
	for _, field := range [...]uint32{h.ID, h.Size, h.Offset, h.Expanded} {
		b = binary.BigEndian.AppendUint32(b, field)
	}
	return b
}

func parse(b []byte) (h header, data []byte, err error) {
	field := func(i int) uint32 { return binary.BigEndian.Uint32(b[1+4*i:]) }
	switch {
	case len(b) == ackBytes && b[0] == kindAck:
		return header{Kind: kindAck, Number: field(0)}, nil, nil
	case len(b) >= headerBytes && b[0] == kindPart:
		return header{kindPart, field(0), field(1), field(2), field(3), field(4)}, b[headerBytes:], nil
	}
	return h, nil, errors.New("malformed part")
}

// assembler joins parts. It takes the memory for a message with its first part.
type assembler struct {
	next       uint32 // the number of the part that is due
	incomplete map[uint32][]byte
	bytes      int // in incomplete
}

// add returns the message that a part completes, or nil. It may keep data, or return it.
func (a *assembler) add(h header, data []byte) ([]byte, error) {
	if h.Number != a.next {
		return nil, fmt.Errorf("got part %d, want part %d", h.Number, a.next)
	}
	a.next++
	message := a.incomplete[h.ID]
	delete(a.incomplete, h.ID)
	a.bytes -= cap(message)
	switch end := len(message) + len(data); {
	case h.Size == 0:
		return nil, nil
	case h.Size > MaxMessageBytes:
		return nil, fmt.Errorf("a message has %d bytes, and the limit is %d", h.Size, MaxMessageBytes)
	case int(h.Offset) != len(message) || end > int(h.Size) || message != nil && int(h.Size) != cap(message):
		return nil, fmt.Errorf("part %d does not fit its message", h.Number)
	case end == int(h.Size) && h.Offset == 0:
		return data, nil
	case message == nil:
		message = make([]byte, 0, h.Size)
	}
	message = append(message, data...)
	if len(message) == int(h.Size) {
		return message, nil
	}
	if a.incomplete == nil {
		a.incomplete = map[uint32][]byte{}
	}
	a.incomplete[h.ID] = message
	a.bytes += cap(message)
	if len(a.incomplete) > maxIncomplete || a.bytes > maxIncompleteBytes {
		return nil, fmt.Errorf("%d messages with %d bytes are incomplete, and the limits are %d and %d", len(a.incomplete), a.bytes, maxIncomplete, maxIncompleteBytes)
	}
	return nil, nil
}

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

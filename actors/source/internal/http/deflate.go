package http

import (
	"bufio"
	"encoding/binary"
	"io"

	"github.com/sluicehq/sluice/internal/encoding/compression"
)

// inflate reads a body with Content-Encoding: deflate. The standard means zlib, and many
// clients send the bare stream. The caller limits how much it reads.
func inflate(body io.Reader) (io.Reader, error) {
	r := bufio.NewReader(body)
	head, err := r.Peek(2)
	if err != nil {
		return nil, err
	}
	// RFC 1950: method 8, a window of at most 32 KiB, and check bits.
	if head[0]&0x8f == 8 && binary.BigEndian.Uint16(head)%31 == 0 {
		return compression.OpenZlib(r)
	}
	return compression.OpenDeflate(r)
}

// Package checksum writes and verifies the CRC-32C that ends the store's small values and files.
package checksum

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
)

// Size is the length of a checksum in bytes.
const Size = crc32.Size

var table = crc32.MakeTable(crc32.Castagnoli)

// Append appends the checksum of b[from:].
func Append(b []byte, from int) []byte {
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b[from:], table))
}

// Valid reports whether b ends with the checksum of its other bytes.
func Valid(b []byte) bool {
	end := len(b) - Size
	return end >= 0 && crc32.Checksum(b[:end], table) == binary.BigEndian.Uint32(b[end:])
}

// Line returns text, its checksum and a newline.
func Line(text string) string {
	return fmt.Sprintf("%s %08x\n", text, crc32.Checksum([]byte(text), table))
}

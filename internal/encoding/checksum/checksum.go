// Package checksum is CRC-32C, which batches, the store, the tier and backups all use.
package checksum

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
)

// Size is the length of a checksum in bytes.
const Size = crc32.Size

// Table is for the functions of hash/crc32.
var Table = crc32.MakeTable(crc32.Castagnoli)

// Of returns the checksum of b.
func Of(b []byte) uint32 { return crc32.Checksum(b, Table) }

// Update returns the checksum of the bytes that gave sum, followed by b.
func Update(sum uint32, b []byte) uint32 { return crc32.Update(sum, Table, b) }

// Append appends the checksum of b[from:].
func Append(b []byte, from int) []byte {
	return binary.BigEndian.AppendUint32(b, Of(b[from:]))
}

// Valid reports whether b ends with the checksum of its other bytes.
func Valid(b []byte) bool {
	end := len(b) - Size
	return end >= 0 && Of(b[:end]) == binary.BigEndian.Uint32(b[end:])
}

// Line returns text, its checksum and a newline.
func Line(text string) string {
	return fmt.Sprintf("%s %08x\n", text, Of([]byte(text)))
}

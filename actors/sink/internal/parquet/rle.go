package parquet

import "encoding/binary"

// appendHybrid encodes values of width bits in Parquet's mix of run-length encoding and
// bit packing. Only the last packed group may be padded.
func appendHybrid[T uint8 | uint16](dst []byte, values []T, width int) []byte {
	for len(values) > 0 {
		if run := runLength(values, len(values)); run >= 8 {
			dst = binary.AppendUvarint(dst, uint64(run)<<1)
			for shift := 0; shift < width; shift += 8 {
				dst = append(dst, byte(uint(values[0])>>shift))
			}
			values = values[run:]
			continue
		}
		end := 8
		for end < len(values) && end < 63*8 && runLength(values[end:], 8) < 8 {
			end += 8
		}
		dst = binary.AppendUvarint(dst, uint64(end/8)<<1|1)
		group := values[:min(end, len(values))]
		dst = appendPacked(dst, group, end, width)
		values = values[len(group):]
	}
	return dst
}

// runLength counts the leading equal values, up to limit.
func runLength[T comparable](values []T, limit int) int {
	n := 1
	for n < min(limit, len(values)) && values[n] == values[0] {
		n++
	}
	return n
}

// appendPacked packs values, padded with zeros to count, a multiple of 8.
func appendPacked[T uint8 | uint16](dst []byte, values []T, count, width int) []byte {
	var pending uint
	bits := 0
	for i := range count {
		if i < len(values) {
			pending |= uint(values[i]) << bits
		}
		for bits += width; bits >= 8; bits -= 8 {
			dst = append(dst, byte(pending))
			pending >>= 8
		}
	}
	return dst
}

// Package magic tells by a file's first bytes that it holds no plain lines.
package magic

import (
	"fmt"
	"strings"

	"github.com/sluicehq/sluice/internal/encoding/compression"
)

// HeadBytes is how much of a file the functions need, if it has that much.
const HeadBytes = tarOffset + 8

const (
	tarOffset       = 257
	zstdWindowBytes = 256 << 20
)

// Codec returns the decoder of a compressed file, or nil.
func Codec(head string) compression.Decoder {
	switch {
	case strings.HasPrefix(head, "\x1f\x8b\x08"):
		return compression.OpenGzip
	case strings.HasPrefix(head, "\x28\xb5\x2f\xfd"):
		return compression.ZstdDecoder(zstdWindowBytes)
	case strings.HasPrefix(head, "BZh") && hasAt(head, 4, "1AY&SY"):
		return compression.OpenBzip2
	case strings.HasPrefix(head, "\xfd7zXZ\x00"):
		return compression.OpenXZ
	case strings.HasPrefix(head, "\x04\x22\x4d\x18"):
		return compression.OpenLZ4
	}
	return nil
}

// CheckUnpacked refuses content that is still packed after the one decompression that Codec offers.
func CheckUnpacked(head string) error {
	var what string
	switch {
	case strings.HasPrefix(head, "PK\x03\x04"):
		what = "a zip archive"
	case strings.HasPrefix(head, "7z\xbc\xaf\x27\x1c"):
		what = "a 7z archive"
	case hasAt(head, tarOffset, "ustar\x00"), hasAt(head, tarOffset, "ustar  \x00"):
		what = "a tar archive"
	case strings.HasPrefix(head, "\x1f\x9d"), strings.HasPrefix(head, "\x89LZO\x00"), strings.HasPrefix(head, "\xff\x06\x00\x00sNaPpY"):
		what = "compressed in an unsupported format"
	case Codec(head) != nil:
		what = "compressed twice"
	default:
		return nil
	}
	return fmt.Errorf("it is %s; unpack it first", what)
}

func hasAt(head string, offset int, text string) bool {
	return len(head) > offset && strings.HasPrefix(head[offset:], text)
}

// Package payload tells text from the bodies that an edit of their bytes would corrupt, or in
// which a search would miss what it looks for.
package payload

import (
	"bytes"
	"encoding/binary"
	"strings"
	"unicode/utf8"

	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
	"github.com/sluicehq/sluice/persistence/record"
)

// Format continues the sentence "the body is".
type Format string

// The formats.
const (
	Text       Format = "text"
	Registry   Format = "a record with a schema id"
	Avro       Format = "an Avro record"
	Container  Format = "an Avro container file"
	Compressed Format = "compressed"
	UTF16      Format = "UTF-16"
	// Binary is a guess: text with a stray control character looks the same.
	Binary Format = "binary, or has control characters"
)

// FrameSize is the length of the magic byte and the schema id that begin a Registry record.
const FrameSize = 5

var magics = []struct {
	prefix string
	format Format
}{
	{"Obj\x01", Container},
	{"\x1f\x8b", Compressed},         // gzip
	{"\x28\xb5\x2f\xfd", Compressed}, // zstd
	{"\x04\x22\x4d\x18", Compressed}, // LZ4
	{"\xff\xfe", UTF16},
	{"\xfe\xff", UTF16},
}

// Declared is the format that the first bytes or the headers of event i declare, or else Text.
func Declared(batch *record.Slab, i int) Format {
	body := batch.Body(i)
	if format := ByMagic(body); format != Text || len(body) == 0 {
		return format
	}
	for name := range batch.Headers(i) {
		switch {
		case strings.HasPrefix(name, "flume.avro.schema.") && !IsJSON(body):
			return Avro
		case strings.HasSuffix(name, "__value_schema_id"):
			return Registry
		}
	}
	return Text
}

// ByMagic is the format that the first bytes of b declare, or else Text.
func ByMagic(b []byte) Format {
	if IsFramed(b) {
		return Registry
	}
	for _, m := range magics {
		if len(b) >= len(m.prefix) && b[0] == m.prefix[0] && string(b[:len(m.prefix)]) == m.prefix {
			return m.format
		}
	}
	return Text
}

// IsFramed reports whether b begins with a schema id. Ids are counted from 1, so a line after
// one NUL, or after a hole that logrotate has left, has none.
func IsFramed(b []byte) bool {
	return len(b) >= FrameSize && b[0] == 0 && b[1] == 0 && binary.BigEndian.Uint32(b[1:]) > 0
}

// IsJSON reports whether b is a JSON object or array.
func IsJSON(b []byte) bool {
	b = bytes.TrimSpace(b)
	return len(b) > 0 && (b[0] == '{' || b[0] == '[') && jsonscan.Valid(b)
}

// Sets of control characters, with a bit for each.
const (
	// layout is white space, and the escape of a terminal's colours.
	layout uint32 = 1<<'\t' | 1<<'\n' | 1<<'\v' | 1<<'\f' | 1<<'\r' | 1<<0x1b
	// delimiters are those of Hive, FIX and ASCII, and BEL.
	delimiters uint32 = 1<<1 | 1<<2 | 1<<3 | 1<<'\a' | 0xf<<0x1c
)

// IsBinary reports whether b has control characters that text has not. The lengths and tags of
// Avro, Protobuf and their like nearly always are such.
func IsBinary(b []byte) bool {
	b = bytes.TrimRight(b, "\x00") // some syslog senders end a message so
	seen := controls(b) &^ layout
	return seen&^delimiters != 0 || seen != 0 && !utf8.Valid(b)
}

// controls is the set of the control characters in b.
func controls(b []byte) (seen uint32) {
	const ones, highs = 0x0101010101010101, 0x8080808080808080
	for len(b) > 0 {
		if len(b) >= 8 {
			// The subtraction sets the high bit of a byte that is below a space.
			if x := binary.LittleEndian.Uint64(b); (x-ones*' ')&^x&highs == 0 {
				b = b[8:]
				continue
			}
		}
		if b[0] < ' ' {
			seen |= 1 << b[0]
		}
		b = b[1:]
	}
	return seen
}

package snapshot

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/apache/iceberg-go"
)

// A manifest's Avro schema has the names of the partition fields, and iceberg-go takes only those that Avro allows.

// withAvroNames escapes what Avro does not allow in the name of a field. Readers go by the field id.
func withAvroNames(spec *iceberg.PartitionSpec) iceberg.PartitionSpec {
	var fields []iceberg.PartitionField
	for _, field := range spec.Fields() {
		var name strings.Builder
		for i, r := range field.Name {
			switch digit := '0' <= r && r <= '9'; {
			case digit && i == 0:
				fmt.Fprintf(&name, "_%c", r)
			case digit, r == '_', 'a' <= r && r <= 'z', 'A' <= r && r <= 'Z':
				name.WriteRune(r)
			default:
				fmt.Fprintf(&name, "_x%X", r)
			}
		}
		field.Name = name.String()
		fields = append(fields, field)
	}
	return iceberg.NewPartitionSpecID(spec.ID(), fields...)
}

// withASCIISchema escapes the letters beyond ASCII that Java leaves in the names of an Avro file's schema.
func withASCIISchema(file []byte) []byte {
	const key = "\x16avro.schema" // in the header's map, with its length
	before, rest, _ := bytes.Cut(file, []byte(key))
	length, n := binary.Varint(rest)
	if n <= 0 || length < 0 || length > int64(len(rest)-n) {
		return file
	}
	schema, after := rest[n:][:length], rest[n:][length:]
	if utf8.RuneCount(schema) == len(schema) {
		return file
	}
	var escaped []byte
	for _, r := range string(schema) {
		if r < utf8.RuneSelf {
			escaped = append(escaped, byte(r))
		} else {
			escaped = fmt.Appendf(escaped, "_x%X", r)
		}
	}
	return slices.Concat(before, binary.AppendVarint([]byte(key), int64(len(escaped))), escaped, after)
}

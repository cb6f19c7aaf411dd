package kafkatools

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/internal/java/charsets"
	"github.com/sluicehq/sluice/internal/java/javalib"
)

// deserializer appends the text that Java prints for data, which is not null.
type deserializer func(dst, data []byte) ([]byte, error)

const serializationPackage = "org.apache.kafka.common.serialization."

// deserializers are Kafka's standard ones, by class.
var deserializers = map[string]deserializer{
	// Java prints the identity or the capacity of these two, which helps nobody.
	"ByteArrayDeserializer":  appendBytes,
	"ByteBufferDeserializer": appendBytes,

	"BytesDeserializer":   appendEscaped,
	"StringDeserializer":  appendBytes,
	"UUIDDeserializer":    appendUUID,
	"BooleanDeserializer": appendBoolean,
	"ShortDeserializer":   fixedSize(2, func(bits uint64) string { return fmt.Sprint(int16(bits)) }),
	"IntegerDeserializer": fixedSize(4, func(bits uint64) string { return fmt.Sprint(int32(bits)) }),
	"LongDeserializer":    fixedSize(8, func(bits uint64) string { return fmt.Sprint(int64(bits)) }),
	"FloatDeserializer":   fixedSize(4, func(bits uint64) string { return javalib.Float(math.Float32frombits(uint32(bits))) }),
	"DoubleDeserializer":  fixedSize(8, func(bits uint64) string { return javalib.Double(math.Float64frombits(bits)) }),
	"VoidDeserializer":    func([]byte, []byte) ([]byte, error) { return nil, errors.New("the data is not null") },
}

// deserializerOf returns the one that property names. Like Kafka's formatter, it falls back
// to the bytes if it cannot load the class.
func deserializerOf(p *properties, property string) deserializer {
	class := strings.TrimSpace(p.text(property, ""))
	if class == "" {
		return appendBytes
	}
	name := strings.TrimPrefix(class, serializationPackage)
	deserialize, known := deserializers[name]
	if !known {
		warn(p.notes, "%s %q is ignored, and the bytes are printed: Java classes cannot be loaded; built in are %s",
			property, class, strings.Join(slices.Sorted(maps.Keys(deserializers)), ", "))
		return appendBytes
	}
	if name == "StringDeserializer" || name == "UUIDDeserializer" {
		deserialize = decoded(encodingOf(p, property), deserialize)
	}
	return func(dst, data []byte) ([]byte, error) {
		dst, err := deserialize(dst, data)
		if err != nil {
			return nil, fmt.Errorf("%s %s: %w", property, name, err)
		}
		return dst, nil
	}
}

// encodingOf reads the deserializer's own properties, which have its property as their prefix.
func encodingOf(p *properties, property string) *charsets.Charset {
	own := "value.deserializer.encoding" // for headers too
	if property == "key.deserializer" {
		own = "key.deserializer.encoding"
	}
	name := cmp.Or(p.text(property+"."+own, ""), p.text(property+".deserializer.encoding", ""))
	charset, err := charsets.Lookup(name)
	if err != nil {
		warn(p.notes, "the encoding of %s is ignored: %v", property, err)
		charset, _ = charsets.Lookup("UTF-8")
	}
	return charset
}

// decoded converts the data to UTF-8 for next.
func decoded(charset *charsets.Charset, next deserializer) deserializer {
	return func(dst, data []byte) ([]byte, error) {
		ordered, mark := charset.Sniff(data)
		if ordered == nil {
			ordered = charset.Fixed()
		}
		return next(dst, ordered.Decode(nil, data[mark:]))
	}
}

func appendBytes(dst, data []byte) ([]byte, error) { return append(dst, data...), nil }

func appendEscaped(dst, data []byte) ([]byte, error) {
	for _, b := range data {
		if b < ' ' || b > '~' || b == '\\' {
			dst = fmt.Appendf(dst, `\x%02X`, b)
		} else {
			dst = append(dst, b)
		}
	}
	return dst, nil
}

func appendBoolean(dst, data []byte) ([]byte, error) {
	if len(data) != 1 || data[0] > 1 {
		return nil, errors.New("the data is not one byte of 0 or 1")
	}
	return strconv.AppendBool(dst, data[0] == 1), nil
}

// uuidText allows a group to lack its leading zeros, as Java does.
var uuidText = regexp.MustCompile(`^([0-9a-f]{1,8})-([0-9a-f]{1,4})-([0-9a-f]{1,4})-([0-9a-f]{1,4})-([0-9a-f]{1,12})$`)

func appendUUID(dst, data []byte) ([]byte, error) {
	groups := uuidText.FindStringSubmatch(strings.ToLower(string(data)))
	if groups == nil {
		return nil, errors.New("the data is not the text of a UUID")
	}
	return fmt.Appendf(dst, "%08s-%04s-%04s-%04s-%012s", groups[1], groups[2], groups[3], groups[4], groups[5]), nil
}

// fixedSize reads a big-endian number of size bytes.
func fixedSize(size int, format func(bits uint64) string) deserializer {
	return func(dst, data []byte) ([]byte, error) {
		if len(data) != size {
			return nil, fmt.Errorf("the size of the data is %d, not %d", len(data), size)
		}
		var padded [8]byte
		copy(padded[len(padded)-size:], data)
		return append(dst, format(binary.BigEndian.Uint64(padded[:]))...), nil
	}
}

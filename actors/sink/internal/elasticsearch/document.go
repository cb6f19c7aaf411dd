package elasticsearch

import (
	"bytes"
	"encoding/json"
	"time"
	"unicode/utf8"

	"github.com/sluicehq/sluice/persistence/record"
)

// serializer appends the document of record i, whose time is at, as one line of JSON.
type serializer func(dst []byte, s *record.Slab, i int, at time.Time) []byte

// logstashFields are the headers that Logstash's format repeats at the top level.
var logstashFields = [][2]string{{"source", "@source"}, {"type", "@type"}, {"host", "@source_host"}, {"src_path", "@source_path"}}

// logstash is Flume's ElasticSearchLogStashEventSerializer. Flume leaves @timestamp out
// unless there is a header timestamp and none called @timestamp; only compat does that here.
func logstash(compat bool) serializer {
	return func(dst []byte, s *record.Slab, i int, at time.Time) []byte {
		dst = appendValue(append(dst, `{"@message":`...), s.Body(i))
		if _, ok := promoted(s, i, "timestamp", "@timestamp"); ok || !compat {
			dst = at.UTC().AppendFormat(append(dst, `,"@timestamp":"`...), "2006-01-02T15:04:05.000Z")
			dst = append(dst, '"')
		}
		for _, f := range logstashFields {
			if value, ok := promoted(s, i, f[0], f[1]); ok {
				dst = appendField(append(dst, ','), f[1], value)
			}
		}
		dst = append(dst, `,"@fields":{`...)
		first := len(dst)
		for name, value := range s.Headers(i) {
			if len(dst) > first {
				dst = append(dst, ',')
			}
			dst = appendField(dst, name, value)
		}
		return append(dst, "}}"...)
	}
}

// promoted returns a header's value, and whether it is set while no header is called field.
func promoted(s *record.Slab, i int, header, field string) ([]byte, bool) {
	value, _ := s.Header(i, header)
	other, _ := s.Header(i, field)
	return value, len(bytes.TrimSpace(value)) > 0 && len(bytes.TrimSpace(other)) == 0
}

// dynamic is Flume's ElasticSearchDynamicSerializer.
func dynamic(dst []byte, s *record.Slab, i int, _ time.Time) []byte {
	dst = appendValue(append(dst, `{"body":`...), s.Body(i))
	for name, value := range s.Headers(i) {
		if name == "body" { // the server rejects a repeated field
			name = "header_body"
		}
		dst = appendField(append(dst, ','), name, value)
	}
	return append(dst, '}')
}

func appendField(dst []byte, name string, value []byte) []byte {
	return appendValue(append(appendString(dst, name), ':'), value)
}

// sniffBytes is how far Flume looks for the '{' that makes a value JSON.
const sniffBytes = 20

// appendValue nests a JSON object, or an array of them, as it is. All else is a string.
func appendValue(dst, value []byte) []byte {
	text := bytes.TrimSpace(value)
	if bytes.IndexByte(value[:min(len(value), sniffBytes)], '{') < 0 || text[0] != '{' && text[0] != '[' ||
		!json.Valid(text) || !utf8.Valid(text) {
		return appendString(dst, value)
	}
	start := len(dst)
	dst = append(dst, text...)
	for n, c := range dst[start:] {
		if c == '\n' || c == '\r' { // in valid JSON these are white space; in a bulk request they end the document
			dst[start+n] = ' '
		}
	}
	return dst
}

// appendString quotes text. Bytes that are not UTF-8 become U+FFFD, as in Java.
func appendString[T string | []byte](dst []byte, text T) []byte {
	const hex = "0123456789abcdef"
	dst = append(dst, '"')
	for _, r := range string(text) {
		switch {
		case r == '"' || r == '\\':
			dst = append(dst, '\\', byte(r))
		case r < ' ':
			dst = append(dst, '\\', 'u', '0', '0', hex[r>>4], hex[r&0xf])
		default:
			dst = utf8.AppendRune(dst, r)
		}
	}
	return append(dst, '"')
}

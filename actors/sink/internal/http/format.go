package http

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"
	"unicode/utf8"

	"github.com/sluicehq/sluice/internal/schema/datum"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

// The values of batchFormat.
const (
	batchNone  = "none"
	batchLines = "lines"
	batchArray = "array"
)

// codeSerialize is the code of a dead letter that the format cannot hold.
const codeSerialize = "serialize"

var (
	errLineBreak = errors.New("the body has several lines, which the server would take for several events; set eventFormat = json or batchFormat = array")
	errNotUTF8   = errors.New("the event is not UTF-8, so JSON cannot hold it; set the source's character set, or send bodies as lines")
)

// format is how events are written into a request. One event is always one line or one element,
// whatever it holds, and loses only insignificant line breaks.
type format struct {
	batch       string
	withHeaders bool // eventFormat = json
}

func readFormat(s topologies.Settings) format {
	return format{batch: word(s, "batchFormat"), withHeaders: word(s, "eventFormat") == "json"}
}

// word is the value of an enum.
func word(s topologies.Settings, property string) string {
	return strings.ToLower(strings.TrimSpace(s.String(property)))
}

func (f format) mediaType() string {
	switch {
	case f.batch == batchLines && f.withHeaders:
		return "application/x-ndjson"
	case f.batch == batchArray, f.withHeaders:
		return "application/json"
	}
	return "text/plain"
}

// skips reports whether there is nothing to send of an event. Flume's sink skips those too.
func (f format) skips(s *record.Slab, i int) bool {
	return !f.withHeaders && len(s.Body(i)) == 0
}

// begin starts a request, append adds to it, and end completes it.
func (f format) begin(dst []byte) []byte {
	if f.batch == batchArray {
		return append(dst, '[')
	}
	return dst
}

func (f format) end(dst []byte) []byte {
	if f.batch == batchArray {
		return append(dst, ']')
	}
	return dst
}

// append adds an event. After an error its result is not to be used, and dst is still valid.
func (f format) append(dst []byte, s *record.Slab, i int) (_ []byte, err error) {
	if f.batch == batchArray && len(dst) > len("[") {
		dst = append(dst, ',')
	}
	switch {
	case f.withHeaders:
		dst, err = appendEvent(dst, s, i)
	case f.batch == batchArray:
		dst, err = appendElement(dst, s.Body(i))
	case f.batch == batchLines:
		dst, err = appendLine(dst, s.Body(i))
	default:
		dst = append(dst, s.Body(i)...)
	}
	if f.batch == batchLines {
		dst = append(dst, '\n')
	}
	return dst, err
}

// appendLine appends body without a line end.
func appendLine(dst, body []byte) ([]byte, error) {
	body = bytes.TrimSuffix(body, []byte("\n"))
	if bytes.IndexByte(body, '\n') < 0 {
		return append(dst, body...), nil
	}
	compacted := bytes.NewBuffer(dst)
	if json.Compact(compacted, body) != nil {
		return dst, errLineBreak
	}
	return compacted.Bytes(), nil
}

// appendElement appends a JSON object or array as it is, and other text as a string.
// So the line 007 or true stays text.
func appendElement(dst, body []byte) ([]byte, error) {
	if !utf8.Valid(body) {
		return dst, errNotUTF8
	}
	start := bytes.TrimLeft(body, " \t\r\n")
	if len(start) > 0 && (start[0] == '{' || start[0] == '[') && json.Valid(body) {
		return append(dst, body...), nil
	}
	return datum.AppendString(dst, body), nil
}

// appendEvent appends the form that the http source and Flume's JSONHandler read.
func appendEvent(dst []byte, s *record.Slab, i int) ([]byte, error) {
	start := len(dst)
	dst = append(dst, `{"headers":{`...)
	for name, value := range s.Headers(i) {
		dst = datum.AppendName(dst, name)
		dst = datum.AppendString(dst, value)
	}
	dst = append(dst, `},"body":`...)
	dst = datum.AppendString(dst, s.Body(i))
	if !utf8.Valid(dst[start:]) {
		return dst, errNotUTF8
	}
	return append(dst, '}'), nil
}

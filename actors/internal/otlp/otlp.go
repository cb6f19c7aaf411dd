// Package otlp has the messages of OTLP/HTTP for logs, their two encodings, and the
// mapping between log records and events that the source and the sink share.
//
// It does not use OpenTelemetry's generated types: those refuse a whole request for one
// string that is not UTF-8, which the Collector passes on, and cannot bound how much
// memory a request decodes to.
package otlp

import (
	"errors"
	"fmt"
	"mime"
)

// Path is where logs are posted.
const Path = "/v1/logs"

const (
	// RecordsMax bounds the log records of a request.
	RecordsMax = 100_000
	// ElementsMax bounds the log records, attributes and array elements of a request together.
	ElementsMax = 1 << 20
	// DepthMax bounds the nesting of arrays and maps in a value.
	DepthMax = 32
	// AttributesMax bounds the attributes of a log record, with those of its resource and scope.
	AttributesMax = 1024
)

// ErrTooMany is the error for a request above [RecordsMax] or [ElementsMax].
var ErrTooMany = fmt.Errorf("more than %d log records, or %d with their attributes and array elements", RecordsMax, ElementsMax)

// Encoding is a content type of OTLP/HTTP.
type Encoding string

// The encodings.
const (
	Protobuf Encoding = "application/x-protobuf"
	JSON     Encoding = "application/json"
)

// EncodingOf reads a Content-Type header.
func EncodingOf(contentType string) (Encoding, error) {
	name, _, _ := mime.ParseMediaType(contentType)
	if e := Encoding(name); e == Protobuf || e == JSON {
		return e, nil
	}
	return Protobuf, errors.New("the Content-Type must be application/x-protobuf or application/json")
}

// Request is an ExportLogsServiceRequest.
type Request struct {
	ResourceLogs []resourceLogs `json:"resourceLogs,omitempty"`
}

// Decode reads a request. It keeps no reference to data.
func (e Encoding) Decode(data []byte) (*Request, error) {
	decode := decodeProtobuf
	if e == JSON {
		decode = decodeJSON
	}
	r, err := decode(data)
	if err != nil {
		return nil, err
	}
	records := 0
	for _, rl := range r.ResourceLogs {
		for _, sl := range rl.ScopeLogs {
			records += len(sl.LogRecords)
		}
	}
	if records > RecordsMax {
		return nil, ErrTooMany
	}
	return r, nil
}

// Encode writes a request.
func (e Encoding) Encode(r *Request) []byte {
	if e == JSON {
		return marshal(r)
	}
	return r.protobuf()
}

type resourceLogs struct {
	Resource  resource    `json:"resource"`
	ScopeLogs []scopeLogs `json:"scopeLogs,omitempty"`
	SchemaURL string      `json:"schemaUrl,omitempty"`
}

type resource struct {
	Attributes []keyValue `json:"attributes,omitempty"`
	Dropped    count      `json:"droppedAttributesCount,omitempty"`
}

type scopeLogs struct {
	Scope      scope       `json:"scope"`
	LogRecords []logRecord `json:"logRecords,omitempty"`
	SchemaURL  string      `json:"schemaUrl,omitempty"`
}

type scope struct {
	Name       string     `json:"name,omitempty"`
	Version    string     `json:"version,omitempty"`
	Attributes []keyValue `json:"attributes,omitempty"`
	Dropped    count      `json:"droppedAttributesCount,omitempty"`
}

type logRecord struct {
	Time           nanos      `json:"timeUnixNano,omitempty"`
	ObservedTime   nanos      `json:"observedTimeUnixNano,omitempty"`
	SeverityNumber severity   `json:"severityNumber,omitempty"`
	SeverityText   string     `json:"severityText,omitempty"`
	Body           value      `json:"body,omitzero"`
	Attributes     []keyValue `json:"attributes,omitempty"`
	Dropped        count      `json:"droppedAttributesCount,omitempty"`
	Flags          count      `json:"flags,omitempty"`
	TraceID        id         `json:"traceId,omitempty"`
	SpanID         id         `json:"spanId,omitempty"`
	EventName      string     `json:"eventName,omitempty"`
}

type keyValue struct {
	Key   string `json:"key"`
	Value value  `json:"value"`
}

// value is an AnyValue: at most one field is set.
type value struct {
	String *string         `json:"stringValue,omitempty"`
	Bool   *bool           `json:"boolValue,omitempty"`
	Int    *integer        `json:"intValue,omitempty"`
	Double *double         `json:"doubleValue,omitempty"`
	Array  *list[value]    `json:"arrayValue,omitempty"`
	Map    *list[keyValue] `json:"kvlistValue,omitempty"`
	Bytes  *[]byte         `json:"bytesValue,omitempty"`
}

type list[T any] struct {
	Values []T `json:"values,omitempty"`
}

// Package otlp has the messages of OTLP/HTTP for logs, their two encodings, and the
// mapping between log records and events that the source and the sink share.
//
// It does not use OpenTelemetry's generated types: those refuse a whole request for one
// string that is not UTF-8, which the Collector passes on, and cannot bound how much
// memory a request decodes to.
package otlp

import (
	"encoding/json"
	"errors"
	"fmt"
	"mime"

	"github.com/sluicehq/sluice/internal/encoding/pb"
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

// Partial is the partial_success of a response. The zero value is full success.
type Partial struct {
	Rejected int64
	Message  string
}

type jsonResponse struct {
	Partial struct {
		Rejected integer `json:"rejectedLogRecords,omitempty"`
		Message  string  `json:"errorMessage,omitempty"`
	} `json:"partialSuccess,omitzero"`
}

// jsonStatus is a google.rpc.Status. OTLP does not use its code.
type jsonStatus struct {
	Message string `json:"message"`
}

// EncodeResponse writes the body of a response with status 200.
func (e Encoding) EncodeResponse(p Partial) []byte {
	if e == JSON {
		var r jsonResponse
		r.Partial.Rejected, r.Partial.Message = integer(p.Rejected), p.Message
		return marshal(r)
	}
	if p == (Partial{}) {
		return nil
	}
	return pb.Builder{}.Message(1, pb.Builder{}.Int(1, p.Rejected).String(2, p.Message))
}

// DecodeResponse is the reverse. A body that it cannot read counts as full success, as its status says.
func (e Encoding) DecodeResponse(data []byte) Partial {
	if e == JSON {
		var r jsonResponse
		_ = json.Unmarshal(data, &r)
		return Partial{int64(r.Partial.Rejected), r.Partial.Message}
	}
	m, _ := pb.Parse(data)
	return Partial{m.Message(1).Int(1), m.Message(1).String(2)}
}

// EncodeStatus writes the body of a failure.
func (e Encoding) EncodeStatus(message string) []byte {
	if e == JSON {
		return marshal(jsonStatus{message})
	}
	return pb.Builder{}.String(2, validUTF8(message))
}

// DecodeStatus returns the message of a failure, or "".
func (e Encoding) DecodeStatus(data []byte) string {
	if e == JSON {
		var s jsonStatus
		_ = json.Unmarshal(data, &s)
		return s.Message
	}
	m, _ := pb.Parse(data)
	return m.String(2)
}

package otlp

import (
	"encoding/json"

	"github.com/sluicehq/sluice/internal/encoding/pb"
)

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

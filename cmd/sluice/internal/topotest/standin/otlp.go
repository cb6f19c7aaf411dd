package standin

import (
	"encoding/json"
	"strings"
)

// otlpRequest and its parts are the fields of OTLP/JSON that tests use.
type (
	otlpRequest struct {
		ResourceLogs []otlpResourceLogs `json:"resourceLogs"`
	}
	otlpResourceLogs struct {
		Resource struct {
			Attributes []otlpAttribute `json:"attributes,omitempty"`
		} `json:"resource"`
		ScopeLogs []otlpScopeLogs `json:"scopeLogs"`
	}
	otlpScopeLogs struct {
		LogRecords []otlpRecord `json:"logRecords"`
	}
	otlpRecord struct {
		Time       json.Number     `json:"timeUnixNano,omitempty"`
		Severity   string          `json:"severityText,omitempty"`
		Body       otlpValue       `json:"body"`
		Attributes []otlpAttribute `json:"attributes,omitempty"`
	}
	otlpAttribute struct {
		Key   string    `json:"key"`
		Value otlpValue `json:"value"`
	}
	// otlpValue has one member, whose name is the type.
	otlpValue map[string]json.RawMessage
)

func otlpString(text string) otlpValue {
	quoted, _ := json.Marshal(text) // a string cannot fail
	return otlpValue{"stringValue": quoted}
}

func (v otlpValue) text() string {
	for kind, value := range v {
		if raw := []byte(nil); kind == "bytesValue" && json.Unmarshal(value, &raw) == nil {
			return string(raw)
		}
		return jsonText(value)
	}
	return ""
}

// jsonText is the text of a JSON string, and any other value as it is written.
func jsonText(value json.RawMessage) string {
	var text string
	if json.Unmarshal(value, &text) != nil {
		return string(value)
	}
	return text
}

func (r otlpRequest) arrivals() (all []Arrival) {
	for _, resource := range r.ResourceLogs {
		for _, scope := range resource.ScopeLogs {
			for _, record := range scope.LogRecords {
				headers := map[string]string{}
				for _, a := range resource.Resource.Attributes {
					headers["resource."+a.Key] = a.Value.text()
				}
				for _, a := range record.Attributes {
					headers[a.Key] = a.Value.text()
				}
				if nanos := strings.TrimLeft(string(record.Time), "0"); len(nanos) > 6 {
					headers["timestamp"] = nanos[:len(nanos)-6]
				}
				if record.Severity != "" {
					headers["otlp.severity_text"] = record.Severity
				}
				all = append(all, Arrival{Body: record.Body.text(), Headers: headers})
			}
		}
	}
	return all
}

package standin

import (
	"bytes"
	"encoding/json"
	"strings"

	"github.com/sluicehq/sluice/topologies"
)

// postedEvents returns the bodies of the events in a request of the http sink that has settings s.
func postedEvents(s topologies.Settings, request []byte) (bodies []string, err error) {
	is := func(property, word string) bool {
		return strings.EqualFold(strings.TrimSpace(s.String(property)), word)
	}
	var parts []json.RawMessage
	switch {
	case is("batchFormat", "array"):
		if err := json.Unmarshal(request, &parts); err != nil {
			return nil, err
		}
	case is("batchFormat", "lines"):
		for line := range bytes.Lines(request) {
			parts = append(parts, bytes.TrimSuffix(line, []byte("\n")))
		}
	default:
		parts = append(parts, request)
	}
	for _, part := range parts {
		event := struct{ Body string }{string(part)}
		if is("eventFormat", "json") {
			err = json.Unmarshal(part, &event)
		} else if is("batchFormat", "array") && part[0] == '"' {
			err = json.Unmarshal(part, &event.Body)
		}
		if err != nil {
			return nil, err
		}
		bodies = append(bodies, event.Body)
	}
	return bodies, nil
}

package tap

import (
	"time"
	"unicode/utf8"

	"github.com/sluicehq/sluice/internal/schema"
)

// Page is the answer to a Read.
type Page struct {
	Events []Event `json:"events"`
	Cursor int64   `json:"cursor"` // for the next Read
	Counts Counts  `json:"counts"`
	// Running is false while the component is not deployed on this node. The tap waits for it.
	Running bool `json:"running"`
	// Done says that no more events will come: the limit is reached, or Error says why.
	Done  bool   `json:"done"`
	Error string `json:"error,omitempty"`
	// FilterError is the latest reason why an event counted as Failed.
	FilterError string `json:"filterError,omitempty"`
}

// Counts say what became of the events since the tap was opened. Seen is the sum of the others.
type Counts struct {
	Seen       int64 `json:"seen"`
	Shown      int64 `json:"shown"`
	Unexamined int64 `json:"unexamined"` // not in the sample
	Unmatched  int64 `json:"unmatched"`  // the filter was false
	Failed     int64 `json:"failed"`     // the filter could not be evaluated
	Dropped    int64 `json:"dropped"`    // matched, but above the rate or while the client was behind
}

// Event is a sampled event.
type Event struct {
	Seq     int64             `json:"seq"` // from 1
	Time    time.Time         `json:"time"`
	Headers map[string]string `json:"headers"`
	// Body is set if it is UTF-8, and BodyBase64 otherwise.
	Body       string `json:"body"`
	BodyBase64 []byte `json:"bodyBase64,omitempty"`
	Size       int    `json:"size"`                // of the whole body
	Truncated  bool   `json:"truncated,omitempty"` // the body is cut, or headers are left out
	// Schema is set if the body has a schema id. Without an error, Body and Size are of its JSON.
	Schema *schema.Decoding `json:"schema,omitempty"`
}

// event copies what is shown of e, and returns about how much memory that takes.
func (e *sample) event(seq int64, at time.Time) (_ Event, bytes int) {
	e.truncate()
	out := Event{Seq: seq, Time: at, Headers: make(map[string]string, len(e.Headers)), Size: e.size, Truncated: e.truncated, Schema: e.decoding}
	for _, h := range e.Headers {
		out.Headers[h.Key] = string(h.Value)
		bytes += len(h.Key) + len(h.Value) + headerCost
	}
	text := e.Value
	for cut := 1; len(e.Value) < e.size && cut < utf8.UTFMax && !utf8.Valid(text); cut++ {
		text = e.Value[:len(e.Value)-cut] // the cut may have split a character
	}
	if utf8.Valid(text) {
		out.Body = string(text)
	} else {
		out.BodyBase64 = append([]byte(nil), e.Value...)
	}
	return out, bytes + len(e.Value)
}

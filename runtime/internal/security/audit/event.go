package audit

import (
	"strings"

	"github.com/sluicehq/sluice/runtime/internal/security"
)

// Type is what an event is about.
type Type string

// The types of events.
const (
	Login  Type = "login"
	Denial Type = "denial"
	Change Type = "change"
	// Intent is on disk before a change is tried, so that a crash cannot hide who made it.
	Intent Type = "intent"
	// Gap is written by the log itself, where events are missing.
	Gap Type = "gap"
)

// Event is one line of the log. It never holds a payload or a secret.
type Event struct {
	Type Type `json:"type"`
	OK   bool `json:"ok"`
	// Principal is who acted; for a failed login, who the client claimed to be.
	Principal security.Principal `json:"principal,omitempty"`
	Host      string             `json:"host,omitempty"`      // the client's address
	Listener  string             `json:"listener,omitempty"`  // its name, or "http"
	Mechanism string             `json:"mechanism,omitempty"` // SCRAM-SHA-256, TLS, Basic
	Request   string             `json:"request,omitempty"`   // CreateTopics, POST /api/v1/deploy
	Operation string             `json:"operation,omitempty"` // what was denied: Write
	Resource  string             `json:"resource,omitempty"`  // Topic:orders
	Detail    string             `json:"detail,omitempty"`    // what changed, or why it failed
}

// Limits of an event's texts, in bytes. Only a client that has been authorized causes a change.
const (
	fieldMax       = 256
	changeFieldMax = 16 << 10 // for Resource and Detail of a successful one
)

// changedSomething tells the events that are exempt from the rate limit.
func (e Event) changedSomething() bool { return e.Type == Change && e.OK }

// durable tells the events that Record waits for.
func (e Event) durable() bool { return e.Type == Change || e.Type == Intent }

// AsIntent returns the event that announces the change e.
func (e Event) AsIntent() Event {
	e.Type, e.OK = Intent, true
	return e
}

// bounded returns e with its texts truncated, and holding on to no request buffer.
func (e Event) bounded() Event {
	long := fieldMax
	if e.changedSomething() {
		long = changeFieldMax
	}
	e.Principal = security.Principal(truncate(string(e.Principal), fieldMax))
	for _, field := range []*string{&e.Host, &e.Listener, &e.Mechanism, &e.Request, &e.Operation} {
		*field = truncate(*field, fieldMax)
	}
	e.Resource, e.Detail = truncate(e.Resource, long), truncate(e.Detail, long)
	return e
}

func truncate(s string, limit int) string {
	if len(s) <= limit {
		return strings.Clone(s)
	}
	return strings.ToValidUTF8(s[:limit], "") + "…"
}

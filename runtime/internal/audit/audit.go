// Package audit records logins, denials and administrative changes as JSON lines.
package audit

import (
	"encoding/json"
	"io"
	"sync"
	"time"

	"github.com/sluicehq/sluice/runtime/internal/security"
)

// Type is what an event is about.
type Type string

// The types of events.
const (
	Login  Type = "login"
	Denial Type = "denial"
	Change Type = "change"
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

// Log writes events. A nil Log records nothing.
type Log struct {
	mu  sync.Mutex
	out *json.Encoder
}

// New returns a log that writes to w.
func New(w io.Writer) *Log { return &Log{out: json.NewEncoder(w)} }

// Record appends e. It is safe for concurrent use.
func (l *Log) Record(e Event) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	_ = l.out.Encode(struct {
		Time time.Time `json:"time"`
		Event
	}{time.Now().UTC(), e})
}

// Package denial keeps track of the requests that ACLs have denied on a node.
package denial

import (
	"sync/atomic"

	"github.com/sluicehq/sluice/runtime/internal/acl"
	"github.com/sluicehq/sluice/runtime/internal/audit"
)

// Denial is one failed check.
type Denial struct {
	Client    acl.Client
	Listener  string
	Request   string // the API's name
	Operation acl.Operation
	Resource  acl.Resource
}

// Recorder audits and counts denials. It is safe for concurrent use.
type Recorder struct {
	audit *audit.Log
	count atomic.Int64
}

// NewRecorder returns a recorder that writes to log, which may be nil.
func NewRecorder(log *audit.Log) *Recorder { return &Recorder{audit: log} }

// Record notes one denial.
func (r *Recorder) Record(d Denial) {
	r.count.Add(1)
	r.audit.Record(audit.Event{
		Type: audit.Denial, Principal: d.Client.Principal, Host: d.Client.Host, Listener: d.Listener,
		Request: d.Request, Operation: acl.Title(d.Operation), Resource: d.Resource.String(),
	})
}

// Count is the number of denials since the start.
func (r *Recorder) Count() int64 { return r.count.Load() }

// Package denial keeps track of the requests that ACLs have denied on a node.
package denial

import (
	"sync/atomic"

	"github.com/sluicehq/sluice/runtime/internal/inprocess"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
	"github.com/sluicehq/sluice/runtime/internal/security/audit"
)

// Denial is one failed check.
type Denial struct {
	Client    acl.Client
	InProcess *inprocess.Identity // nil for the client of a listener
	Listener  string
	Request   string // the API's name
	Operation acl.Operation
	Resource  acl.Resource
}

// Recorder audits and counts denials. It is safe for concurrent use.
type Recorder struct {
	// Audit may be nil. Set it, like OnAgent, before the first denial.
	Audit *audit.Log
	// OnAgent, if not nil, is told the ACL that an agent lacks, and the id of its node if
	// that is another one. It must not block.
	OnAgent func(missing Missing, origin int32)

	count atomic.Int64
}

// Record notes one denial.
func (r *Recorder) Record(d Denial) {
	r.count.Add(1)
	r.Audit.Record(audit.Event{
		Type: audit.Denial, Principal: d.Client.Principal, Host: d.Client.Host, Listener: d.Listener,
		Request: d.Request, Operation: acl.Title(d.Operation), Resource: d.Resource.String(),
	})
	if id := d.InProcess; id != nil && id.Agent != "" && r.OnAgent != nil {
		r.OnAgent(missingFor(id, d.Operation, d.Resource), id.Origin)
	}
}

// Count is the number of denials since the start.
func (r *Recorder) Count() int64 { return r.count.Load() }

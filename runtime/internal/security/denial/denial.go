// Package denial keeps track of the requests that ACLs have denied on a node.
package denial

import (
	"cmp"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/internal/text/shellword"
	"github.com/sluicehq/sluice/runtime/internal/inprocess"
	"github.com/sluicehq/sluice/runtime/internal/security"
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

// Missing is an ACL that a component of an agent, or a caller of the admin API, lacks.
type Missing struct {
	Component string // "" for a sink, which reports the error itself
	Principal security.Principal
	Operation acl.Operation
	Resource  acl.Resource
}

func missingFor(id *inprocess.Identity, op acl.Operation, r acl.Resource) Missing {
	if op == acl.Describe && (r.Type == acl.Topic || r.Type == acl.Group) {
		op = acl.Read // a consumer is denied Describe first; Read implies it, and comes next
	}
	return Missing{id.Component, id.Principal(), op, r}
}

// Error names the ACL and the command that adds it.
func (m Missing) Error() string {
	spelled := func(name fmt.Stringer) string { return strings.ReplaceAll(strings.ToLower(name.String()), "_", "-") }
	resource := "--" + spelled(m.Resource.Type)
	if m.Resource.Type != acl.Cluster {
		resource += " " + shellword.Quote(m.Resource.Name)
	}
	principal := shellword.Quote(string(m.Principal))
	command := fmt.Sprintf("sluice acl allow %s %s %s", principal, spelled(m.Operation), resource)
	if m.Resource.Type == acl.User { // sluice acl has no flag for it
		command = fmt.Sprintf("sluice kafka-acls --add --allow-principal %s --operation %s --user-principal %s", principal, acl.Title(m.Operation), shellword.Quote(m.Resource.Name))
	}
	return fmt.Sprintf("%s has no ACL to %s %s; add it: %s", m.Principal, spelled(m.Operation), m.Resource, command)
}

// Blocked is a Missing that keeps being denied.
type Blocked struct {
	Missing
	Since, last time.Time
}

const blockedMax = 256

// Agents remembers the ACLs that a node's agents lack. It is safe for concurrent use.
type Agents struct {
	authorizer *acl.Authorizer
	log        *slog.Logger

	mu      sync.Mutex
	blocked map[Missing]Blocked
}

// NewAgents returns an empty record. authorizer tells when an ACL has been added.
func NewAgents(authorizer *acl.Authorizer, log *slog.Logger) *Agents {
	return &Agents{authorizer: authorizer, log: log, blocked: map[Missing]Blocked{}}
}

// Note records a denial, and logs the first of its kind.
func (a *Agents) Note(m Missing) {
	a.mu.Lock()
	defer a.mu.Unlock()
	b, known := a.blocked[m]
	if !known {
		if a.prune(); len(a.blocked) >= blockedMax {
			return
		}
		b = Blocked{Missing: m, Since: time.Now()}
		a.log.Error("an agent lacks an ACL; it keeps its events and retries", "component", cmp.Or(m.Component, "sink"), "err", m.Error())
	}
	b.last = time.Now()
	a.blocked[m] = b
}

// Blocked returns what is still denied, by component.
func (a *Agents) Blocked() []Blocked {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.prune()
	return slices.SortedFunc(maps.Values(a.blocked), func(x, y Blocked) int {
		return cmp.Or(strings.Compare(x.Component, y.Component), x.Since.Compare(y.Since))
	})
}

func (a *Agents) prune() {
	maps.DeleteFunc(a.blocked, func(m Missing, b Blocked) bool {
		return a.added(m) || period.DeniedAgents.FiredIf(time.Since(b.last) > period.DeniedAgents.Duration())
	})
}

// added reports whether the agent has the ACL by now. A node without an authorizer cannot
// know: the denial is another node's, during a rolling restart.
func (a *Agents) added(m Missing) bool {
	client := acl.Client{Principal: m.Principal, Host: inprocess.Host}
	return a.authorizer != nil && a.authorizer.Allowed(client, m.Operation, m.Resource) &&
		(m.Operation != acl.Read || a.authorizer.Allowed(client, acl.Describe, m.Resource))
}

package fleet

import (
	"maps"
	"sync"
	"time"

	"github.com/sluicehq/sluice/runtime/admin"
)

// Warnings are those of the hosts that turn to this node. It asks no other.
func (s *Service) Warnings() []string {
	var f admin.Fleet
	for _, session := range s.gateway.sessions.list("") {
		session.mu.Lock()
		if r := session.report; r != nil && !session.closed && len(r.Ahead) > 0 {
			f.Hosts = append(f.Hosts, admin.FleetHost{Name: session.name, State: admin.HostConnected, HostSummary: r.HostSummary})
		}
		session.mu.Unlock()
	}
	for _, h := range s.gateway.refusals.list(time.Now()) {
		if s.standing().passive == nil && s.gateway.sessions.connected(h.Name) == nil {
			f.Refused = append(f.Refused, h)
		}
	}
	return f.Warnings()
}

const maxRefusals = 100 // that a node remembers

// refusals are the hosts that a node has lately turned away, although they may belong to the
// fleet. Those that have joined before retry several times within SilentAfter.
type refusals struct {
	mu     sync.Mutex
	byName map[string]refusal
}

type refusal struct {
	admin.RefusedHost
	at time.Time
}

func (r *refusals) note(l login, reason string, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.expire(now)
	if r.byName == nil {
		r.byName = map[string]refusal{}
	}
	if _, known := r.byName[l.name]; known || len(r.byName) < maxRefusals && CheckHostName(l.name) == nil {
		r.byName[l.name] = refusal{admin.RefusedHost{Name: l.name, Address: l.address, Reason: reason}, now}
	}
}

func (r *refusals) list(now time.Time) (hosts []admin.RefusedHost) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.expire(now)
	for _, refused := range r.byName {
		hosts = append(hosts, refused.RefusedHost)
	}
	return hosts
}

func (r *refusals) expire(now time.Time) {
	maps.DeleteFunc(r.byName, func(_ string, refused refusal) bool { return now.Sub(refused.at) >= SilentAfter })
}

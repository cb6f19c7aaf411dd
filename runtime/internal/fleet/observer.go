package fleet

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

const (
	observeTimeout = 2 * time.Second
	// What the nodes have said is reused for so long, which bounds the CPU time of viewers.
	minObservationAge     = 200 * time.Millisecond
	observationAgePerHost = 500 * time.Microsecond
)

// nodeObservation is what one node has heard from hosts.
type nodeObservation struct {
	Hosts   []admin.FleetHost   `json:"hosts"`
	Agents  []Agent             `json:"agents"`
	Refused []admin.RefusedHost `json:"refused,omitempty"`
	Now     time.Time           `json:"now"` // so that LastSeen does not depend on its clock
}

// observation is that of all nodes. It is shared, and never changes.
type observation struct {
	hosts       map[string]admin.FleetHost
	agents      []Agent
	refused     []admin.RefusedHost // by name
	unreachable []string
}

// observer asks the nodes on demand. Reports are not replicated: hosts repeat them.
type observer struct {
	peers   *peerhttp.Network
	started time.Time

	mu      sync.Mutex // held while it asks, so that callers share the answers
	last    observation
	expires time.Time
}

func (o *observer) gather(ctx context.Context, hosts []row[storedHost]) observation {
	o.mu.Lock()
	defer o.mu.Unlock()
	if time.Now().Before(o.expires) {
		return o.last
	}
	next, sums := observation{hosts: make(map[string]admin.FleetHost, len(hosts))}, agentSums{}
	for _, stored := range hosts { // a node that has died no longer speaks for its hosts
		if h, ok := o.last.hosts[stored.name]; ok {
			h.State = admin.HostDisconnected
			next.hosts[h.Name] = h
		}
	}
	asked := time.Now()
	for _, reply := range askNodes[nodeObservation](context.WithoutCancel(ctx), o.peers, observeTimeout, "hosts", nil) {
		if reply.Err != nil {
			next.unreachable = append(next.unreachable, reply.Node.Name)
			continue
		}
		sums.add(reply.Value.Agents)
		next.refused = append(next.refused, reply.Value.Refused...)
		for _, h := range reply.Value.Hosts {
			h.LastSeen = asked.Add(h.LastSeen.Sub(reply.Value.Now))
			if other := next.hosts[h.Name]; h.State == admin.HostConnected || other.State != admin.HostConnected && h.LastSeen.After(other.LastSeen) {
				h.Node = reply.Node.Name
				next.hosts[h.Name] = h
			}
		}
	}
	next.agents = sums.sorted()
	slices.SortStableFunc(next.refused, func(a, b admin.RefusedHost) int { return cmp.Compare(a.Name, b.Name) })
	next.refused = slices.CompactFunc(next.refused, func(a, b admin.RefusedHost) bool { return a.Name == b.Name })
	o.last, o.expires = next, time.Now().Add(max(minObservationAge, time.Duration(len(hosts))*observationAgePerHost))
	return next
}

// completeHost adds the metadata to what was heard from a host, and sets its health.
func completeHost(h *admin.FleetHost, stored row[storedHost], nodeStarted, now time.Time) {
	s := stored.value
	h.Name, h.Labels, h.Principal, h.Token, h.Joined, h.Local, h.Health = stored.name, s.Labels, s.Principal, s.Token, s.Joined, s.Local, OK
	if h.State == admin.HostConnected {
		for _, p := range h.Problems {
			if h.Health == OK || p.Error && h.Health != Error {
				if h.Health, h.Reason = Warning, p.Path+": "+p.Reason; p.Error {
					h.Health = Error
				}
			}
		}
		return
	}
	if s.Final != nil && s.Final.replaces(h) {
		h.LastSeen, h.HostSummary = s.Final.At, s.Final.HostSummary
	}
	h.Node, h.InRate, h.OutRate = "", 0, 0
	if h.Stopping {
		markStopped(h)
		return
	}
	away := now.Sub(h.LastSeen)
	h.Reason = "not heard from for " + away.Round(time.Second).String()
	if h.LastSeen.IsZero() {
		away, h.Reason = min(now.Sub(nodeStarted), now.Sub(s.Joined)), "no running node has heard from it"
	}
	h.State, h.Health = admin.HostDisconnected, Warning
	if away >= SilentAfter {
		h.State, h.Health = admin.HostSilent, Error
	}
}

func (f *View) sum() {
	f.Totals.Hosts = len(f.Hosts)
	f.Ledger = f.Removed.Ledger
	maps.Copy(f.Topics, f.Removed.Topics)
	for i := range f.Hosts {
		h := &f.Hosts[i]
		switch h.State {
		case admin.HostStopped:
			f.Totals.Stopped++
		case admin.HostLeft:
			f.Totals.Left++
		case admin.HostSilent:
			f.Totals.Silent++
		case admin.HostConnected:
			if f.Totals.Connected++; h.Health == Error {
				f.Totals.Failing++
			}
		}
		f.Ledger.Add(h.Ledger)
		for topic, records := range h.Topics {
			f.Topics[topic] += records
		}
	}
}

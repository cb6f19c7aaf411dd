package fleet

import (
	"fmt"
	"slices"
	"time"

	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/verdict"
)

// maxSkippedShown bounds FleetRollout.Skipped.
const maxSkippedShown = 10

// progress is what the hosts that a rollout changes are doing. Each admitted host is either checking or skipped.
type progress struct {
	hosts, admitted, updated, offline int
	checking, healthy                 int      // healthy are those of checking that run the version well
	candidates                        []string // connected and not on trial; the healthy ones first
	latecomers                        []string // connected, and joined after rollout.Filled
	skipped                           []admin.SkippedHost
	vanished                          []string // ephemeral hosts on trial that went without notice; see settle
	// Why a host on trial is not done, for one host each.
	rejected, failing, pending string
	stranded                   string    // events that one of them has left behind
	returning                  bool      // a host that is not on trial has only just disconnected
	oldestReport               time.Time // of the hosts that are checking
}

// look classifies hosts, which are in the order of Fleet.Hosts.
func (r *rollout) look(hosts []admin.FleetHost) (p progress) {
	var unhealthy []string
	for i := range hosts {
		h := &hosts[i]
		stored, onTrial := storedOf(h), r.onTrial(h.Name)
		ahead := slices.Contains(h.Ahead, r.Topology)
		if slices.Contains(h.Skips, r.Topology) || ahead && r.State != Running {
			continue
		}
		if !onTrial && (h.State == admin.HostLeft || !ahead && r.Stable.on(stored).sameAgents(r.Target.on(stored))) {
			continue
		}
		available := h.State == admin.HostConnected && !h.Stopping
		if !onTrial && r.isLate(stored) {
			if available {
				p.latecomers = append(p.latecomers, h.Name)
			}
			continue
		}
		p.hosts++
		if !available {
			p.offline++
		}
		switch {
		case onTrial:
			p.classify(h, r.assignment(h.Name, stored))
		case !available:
			p.returning = p.returning || h.State == admin.HostDisconnected
		case h.Health != OK:
			unhealthy = append(unhealthy, h.Name)
		default:
			p.candidates = append(p.candidates, h.Name)
		}
	}
	slices.Reverse(unhealthy)
	p.candidates = append(p.candidates, unhealthy...)
	return p
}

// lookBack classifies the hosts of a rollout that has ended without waiting for them.
func (r *rollout) lookBack(hosts []admin.FleetHost) (p progress) {
	for i := range hosts {
		h := &hosts[i]
		if want := r.assignment(h.Name, storedOf(h)); len(want.Agents) > 0 && h.State != admin.HostLeft {
			if p.hosts++; h.State != admin.HostConnected || h.Stopping {
				p.offline++
			}
			p.classify(h, want)
		}
	}
	return p
}

// storedOf is as much of the host's metadata as decides what it runs.
func storedOf(h *admin.FleetHost) *storedHost {
	return &storedHost{Local: h.Local, Joined: h.Joined, Welcome: Welcome{Labels: h.Labels}}
}

func (p *progress) classify(h *admin.FleetHost, want Assignment) {
	p.admitted++
	t := h.Topology(want.Topology)
	if events := h.Stranded + t.Draining; events > 0 {
		p.stranded = fmt.Sprintf("host %s holds %d events of agents or channels that it no longer has; see sluice fleet describe %[1]s", h.Name, events)
	}
	if len(want.Agents) == 0 {
		want.Version = 0
	}
	refuses := t.Error != "" && t.Wanted == want.Version
	switch {
	case h.Stopping && h.Ephemeral:
		p.skip(h.Name, "it has left")
	case h.Stopping:
		p.skip(h.Name, "it was stopped")
	case h.State != admin.HostConnected && h.Ephemeral && want.Trial:
		p.vanished = append(p.vanished, h.Name)
	case h.State != admin.HostConnected:
		p.check(h)
		p.pending = "host " + h.Name + " is not connected"
	case refuses && t.Unchecked != "":
		p.hosts-- // the rollout does not change it
		p.skip(h.Name, t.Unchecked)
	case refuses:
		p.check(h)
		p.rejected = "host " + h.Name + ": " + t.Error
	case t.Version != want.Version, slices.Contains(h.Ahead, want.Topology):
		p.check(h)
		p.pending = "host " + h.Name + " has not applied the change"
	case want.Trial && t.Failing != "":
		p.check(h)
		p.failing = "host " + h.Name + ": " + t.Failing
	case want.Trial && t.Unchecked != "":
		p.updated++
		p.skip(h.Name, t.Unchecked)
	case want.Trial && t.Starting != "":
		p.check(h)
		p.pending = "host " + h.Name + ": " + t.Starting + " is still starting"
	default:
		p.check(h)
		p.updated++
		p.healthy++
	}
}

func (p *progress) check(h *admin.FleetHost) {
	if p.checking++; p.checking == 1 || h.LastSeen.Before(p.oldestReport) {
		p.oldestReport = h.LastSeen
	}
}

func (p *progress) skip(host, reason string) {
	p.skipped = append(p.skipped, admin.SkippedHost{Name: host, Reason: reason})
}

// settle applies the rules that depend on all hosts, such as the failure budget.
func (p *progress) settle(budget verdict.Budget) {
	// The version may be crashing its hosts, so only one is replaced until another is healthy.
	// Beyond the budget they get the usual timeout to reconnect: their node may have restarted.
	harmless := p.healthy > 0 || len(p.vanished) == 1 && p.checking+len(p.candidates) > 0
	inBudget := len(p.skipped)+len(p.vanished) <= budget.Of(max(p.hosts, p.admitted))
	for _, name := range p.vanished {
		if harmless && inBudget {
			p.skip(name, "it is ephemeral, and has disconnected")
		} else {
			p.checking++
			p.pending = "host " + name + " is not connected"
		}
	}
	if p.checking+len(p.candidates) == 0 {
		p.candidates = p.latecomers
		p.hosts += len(p.latecomers)
	}
	limit, nobodyLeft := budget.Of(max(p.hosts, p.admitted)), p.checking+len(p.candidates) == 0
	switch {
	case p.failing != "":
	case len(p.skipped) > limit:
		p.failing = fmt.Sprintf("%d hosts cannot check it, and --failure-budget allows %d; host %s: %s", len(p.skipped), limit, p.skipped[0].Name, p.skipped[0].Reason)
	case nobodyLeft && len(p.skipped) > 0:
		p.failing = "no host can check it; host " + p.skipped[0].Name + ": " + p.skipped[0].Reason
	case nobodyLeft:
		p.pending = "none of its hosts is connected"
	}
}

func countProgress(r *admin.FleetRollout, p progress) {
	r.Hosts, r.Admitted, r.Updated, r.Offline = p.hosts, p.admitted, p.updated, p.offline
	r.SkippedHosts, r.Skipped = len(p.skipped), firstOf(p.skipped, maxSkippedShown)
}

// filteredOn sums what hosts have filtered out with the versions that r takes back.
func (r *rollout) filteredOn(hosts []admin.FleetHost) (events int64) {
	if !r.Revert && r.State != RollingBack && r.State != RolledBack {
		return 0
	}
	oldest := r.Version
	if r.Revert {
		oldest = r.Previous // or a newer one, if it ends a rollout
	}
	for i := range hosts {
		for _, f := range hosts[i].Filtered {
			if f.Topology == r.Topology && f.Version >= oldest {
				events += f.Events
			}
		}
	}
	return events
}
